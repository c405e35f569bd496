// LeaseBook records which messages of a queue are in flight at SQS clients, and until when.
//
// A receipt handle names a lease. It suffices to delete the message, so it has a random secret.
#pragma once

#include "broker/core/api/command.h"
#include "broker/sqs/wire/message_form.h"
#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "storage/types.h"

#include <optional>
#include <set>
#include <unordered_map>

namespace lvt::sqs {

struct Lease {
    broker::ConsumerSlot slot = 0;
    /// Counts the receives of the message, including this one.
    std::uint32_t receives = 1;
    broker::DeliveryIndex index = 0;
    /// This is the message's position in the queue. It is 0 if another node has the queue.
    storage::Seq seq = 0;
    /// Both times are monotonic.
    Milliseconds received{0};
    Milliseconds until{0};
    /// The memory that the message takes.
    std::uint64_t bytes = 0;
    /// In a standard queue, this is the secret of the message's previous receipt handle, or 0.
    std::uint64_t previous_secret = 0;
    /// A client has a transient message. The core learns of that lease, but does not store it.
    bool is_transient = false;
};

/// A receipt handle, whose text is 48 hexadecimal digits. For a durable lease, the parts are the
/// queue's uid, the message's seq, and the secret that is stored with the lease.
struct Receipt {
    /// Leases of these numbers and above are in memory only.
    static constexpr std::uint64_t kInMemory = std::uint64_t{1} << 63;

    std::uint64_t book = 0;
    std::uint64_t lease = 0;
    std::uint64_t secret = 0;

    /// Returns nothing if the text is malformed.
    static std::optional<Receipt> parse(ByteView text);
    ReceiptHandle text() const;
    bool is_in_memory() const { return lease >= kInMemory; }

    bool operator==(const Receipt&) const = default;
};

class LeaseBook {
public:
    /// Both arguments must outlive the book. `gauge` counts the memory of the leased messages of
    /// all books.
    LeaseBook(Random& random, std::uint64_t& gauge)
        : random_(random), gauge_(gauge), id_(random.next()) {}

    /// Adds a lease that exists only in memory.
    Receipt add(const Lease& lease);
    /// Adds a durable lease. Requires that the book has no other lease with that number.
    void add(const Receipt& receipt, const Lease& lease);
    /// Returns nothing if the lease has ended.
    std::optional<Lease> find(const Receipt& receipt) const;
    /// Returns the receipt of the message's next receive, if that one is in flight.
    std::optional<Receipt> successor_of(const Receipt& receipt) const;
    /// Finds a lease and ends it.
    std::optional<Lease> take(const Receipt& receipt);
    /// Ends the lease with that number, without checking its secret.
    std::optional<Lease> take(std::uint64_t number);
    void set_until(const Receipt& receipt, Milliseconds until);
    /// Ends and returns one lease that has expired, if there is any.
    std::optional<Lease> take_expired(Milliseconds now);
    /// Ends and returns all leases.
    std::vector<Lease> take_all();

    std::optional<Milliseconds> next_end() const {
        return ends_.empty() ? std::nullopt : std::optional(ends_.begin()->first);
    }
    std::size_t size() const { return leases_.size(); }

private:
    /// Holds the end and the number of each lease.
    using Ends = std::set<std::pair<Milliseconds, std::uint64_t>>;
    struct Entry {
        Lease lease;
        std::uint64_t book = 0;
        std::uint64_t secret = 0;
        Ends::const_iterator end;
    };

    Ends::const_iterator add_end(Milliseconds until, std::uint64_t number);

    Random& random_;
    std::uint64_t& gauge_;
    /// This random ID keeps the handles of other books, such as an earlier process's, from
    /// matching.
    const std::uint64_t id_;
    std::uint64_t last_ = Receipt::kInMemory;
    std::unordered_map<std::uint64_t, Entry> leases_;
    Ends ends_;
};

}  // namespace lvt::sqs
