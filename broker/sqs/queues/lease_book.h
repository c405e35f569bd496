// LeaseBook: which messages of a queue are in the hands of SQS's clients, and until when.
//
// A receipt handle names a lease: it is as good as the message, so it has a part that nobody can guess.
#pragma once

#include "broker/core/api/command.h"
#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "storage/types.h"

#include <optional>
#include <set>
#include <unordered_map>

namespace lvt::sqs {

struct Lease {
    broker::ConsumerSlot slot = 0;
    /// How often clients have had the message, this time included.
    std::uint32_t receives = 1;
    broker::DeliveryIndex index = 0;
    /// Its place in the queue; 0: only the node with the queue knows it.
    storage::Seq seq = 0;
    /// Monotonic.
    Milliseconds received{0};
    Milliseconds until{0};
    /// The memory that the message takes.
    std::uint64_t bytes = 0;
    /// In a standard queue, this is the secret of the message's previous receipt handle, or 0.
    std::uint64_t previous_secret = 0;
};

/// 48 hexadecimal digits. Of a lease that the disk knows: the queue's uid, the message's seq, and the secret that stands beside it.
struct Receipt {
    /// Leases of these numbers and above are in memory only.
    static constexpr std::uint64_t kInMemory = std::uint64_t{1} << 63;

    std::uint64_t book = 0;
    std::uint64_t lease = 0;
    std::uint64_t secret = 0;

    /// Nothing where it is none.
    static std::optional<Receipt> parse(ByteView text);
    Bytes text() const;
    bool is_in_memory() const { return lease >= kInMemory; }

    bool operator==(const Receipt&) const = default;
};

class LeaseBook {
public:
    /// Both must outlive it. `gauge` counts the memory of the leased messages of all books.
    LeaseBook(Random& random, std::uint64_t& gauge)
        : random_(random), gauge_(gauge), id_(random.next()) {}

    /// In memory only.
    Receipt add(const Lease& lease);
    /// The disk knows it by this receipt. No other one of that number must be there.
    void add(const Receipt& receipt, const Lease& lease);
    /// Nothing where it is over.
    std::optional<Lease> find(const Receipt& receipt) const;
    /// Returns the receipt of the message's next receive, if that one is in flight.
    std::optional<Receipt> successor_of(const Receipt& receipt) const;
    /// Finds a lease and ends it.
    std::optional<Lease> take(const Receipt& receipt);
    /// Whatever its secret is.
    std::optional<Lease> take(std::uint64_t number);
    void set_until(const Receipt& receipt, Milliseconds until);
    /// One whose time is up.
    std::optional<Lease> take_expired(Milliseconds now);
    /// All of them.
    std::vector<Lease> take_all();

    std::optional<Milliseconds> next_end() const {
        return ends_.empty() ? std::nullopt : std::optional(ends_.begin()->first);
    }
    std::size_t size() const { return leases_.size(); }

private:
    struct Entry {
        Lease lease;
        std::uint64_t book = 0;
        std::uint64_t secret = 0;
    };

    Random& random_;
    std::uint64_t& gauge_;
    /// Handles of other books, as of an earlier process, are well-formed and lead to nothing.
    const std::uint64_t id_;
    std::uint64_t last_ = Receipt::kInMemory;
    std::unordered_map<std::uint64_t, Entry> leases_;
    std::set<std::pair<Milliseconds, std::uint64_t>> ends_;
};

}  // namespace lvt::sqs
