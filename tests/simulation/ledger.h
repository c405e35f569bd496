// Ledger has what the clients of one queue have sent and were told. Its rules are those of
// tests/ledger, and it never takes the broker's word for where a message is.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker::sim {

class Ledger {
public:
    struct Entry {
        unsigned sends = 0;
        std::optional<Milliseconds> confirmed_at;
        /// A fault of the test has destroyed the message, or may have.
        bool is_exempt = false;
        /// It counts the deliveries that a lost acknowledgement does not explain.
        unsigned copies = 0;
        bool is_unsettled = false;
        std::string story;
    };

    /// Messages get the numbers above `first_number`, which no other ledger may use.
    explicit Ledger(std::uint64_t first_number) : last_number_(first_number) {}

    std::uint64_t add();
    static Bytes body_of(std::uint64_t number);
    void sent(std::uint64_t number);
    void confirmed(std::uint64_t number);
    /// Returns the message's number. `last_in_order` belongs to the consumer's connection.
    std::uint64_t delivered(ByteView body, bool is_redelivered, std::uint64_t& last_in_order);
    /// The broker has confirmed that the acknowledgement is durable.
    void settled(std::uint64_t number);
    void exempt(std::uint64_t number);
    /// Exempts all messages that were not confirmed before this time.
    void exempt_since(Milliseconds time);

    const std::map<std::uint64_t, Entry>& entries() const { return entries_; }
    /// Returns the confirmed messages that no consumer has got.
    std::vector<std::uint64_t> outstanding() const;
    /// Ends the run with the message's story unless the rule holds.
    void require_of(std::uint64_t number, bool holds, std::string_view rule) const;

    /// A worker passes the messages on, so a failure can repeat or reorder them.
    bool has_mover = false;

private:
    Entry& tell(std::uint64_t number, std::string_view event);

    std::uint64_t last_number_;
    std::map<std::uint64_t, Entry> entries_;
};

}  // namespace lvt::broker::sim
