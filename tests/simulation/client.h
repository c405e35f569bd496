// What the simulated clients have in common.
#pragma once

#include "tests/simulation/ledger.h"
#include "tests/simulation/node.h"

#include <set>

namespace lvt::broker::sim {

class Client {
public:
    virtual ~Client() = default;
    /// Does what is due. The cluster calls it every few milliseconds.
    virtual void step() = 0;
};

/// Outbox has a publisher's messages until they are confirmed.
class Outbox {
public:
    explicit Outbox(Ledger& ledger) : ledger_(ledger) {}

    /// Returns the next message to send, if there is one.
    std::optional<std::uint64_t> take() {
        constexpr std::size_t kInFlightMax = 4;
        if (in_flight_.size() == kInFlightMax) return std::nullopt;
        if (unsent_.empty() && ledger_.entries().size() < limit) unsent_.insert(ledger_.add());
        if (unsent_.empty()) return std::nullopt;
        const std::uint64_t number = unsent_.extract(unsent_.begin()).value();
        in_flight_.insert(number);
        ledger_.sent(number);
        return number;
    }
    void on_confirmed(std::uint64_t number) {
        in_flight_.erase(number);
        ledger_.confirmed(number);
    }
    void on_failed(std::uint64_t number) {
        if (in_flight_.erase(number) > 0 && resends) unsent_.insert(number);
    }
    void on_connection_lost() {
        while (!in_flight_.empty()) on_failed(*in_flight_.begin());
    }
    /// The client sends its unconfirmed messages again by itself.
    void on_sent_again() {
        for (const std::uint64_t number : in_flight_) ledger_.sent(number);
    }
    bool awaits_confirms() const { return !in_flight_.empty(); }
    bool is_done() const {
        return in_flight_.empty() && unsent_.empty() && ledger_.entries().size() >= limit;
    }

    /// The publisher stops when the ledger has this many messages.
    std::size_t limit = 0;
    bool resends = true;

private:
    Ledger& ledger_;
    std::set<std::uint64_t> unsent_;
    std::set<std::uint64_t> in_flight_;
};

/// A flow of messages has one publisher, and perhaps a consumer.
struct Flow {
    Flow(Bytes name, std::uint64_t first_number) : queue(std::move(name)), ledger(first_number) {}

    /// The publisher writes to this queue.
    const Bytes queue;
    Ledger ledger;
    Outbox outbox{ledger};
};

}  // namespace lvt::broker::sim
