// Consumers: the consumers of this node's queues, and their credit: prefetch limits, connections
// that do not read, and the memory for unacknowledged messages.
#pragma once

#include "broker/core/context/core_context.h"

#include <deque>
#include <unordered_map>
#include <utility>

namespace lvt::broker {

class Consumers {
public:
    explicit Consumers(CoreContext& core) : core_(core) {}

    std::size_t count() const { return consumers_.size(); }
    /// It joins its queue's round.
    void add(Consumer& consumer);
    /// It gets nothing more; what it has in hand stays. Null: its queue is gone.
    Queue* remove(Consumer& consumer);
    /// What it has in hand is held for its client at another node.
    void forget_hand(Consumer& consumer);

    /// Who was parked on it goes on, the one that waits longest first.
    void release(Credit& credit, std::uint64_t amount);
    /// Its slow start window has become full: the timer looks whether it works in bulk.
    void watch_slow_start(Consumer& consumer);
    void run_slow_starts();
    std::optional<Milliseconds> next_slow_start() const {
        return slow_starts_.empty() ? std::nullopt : std::optional(slow_starts_.front().first);
    }
    /// At the end of a turn.
    void warn_of_unacked();

private:
    CoreContext& core_;
    std::uint64_t last_id_ = 0;
    std::unordered_map<std::uint64_t, Consumer*> consumers_;
    std::deque<std::pair<Milliseconds, std::uint64_t>> slow_starts_;  // (deadline, consumer id)
    Milliseconds next_warning_{0};
};

}  // namespace lvt::broker
