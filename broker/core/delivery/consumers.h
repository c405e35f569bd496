// Consumers: the consumers of this node's queues, and their credit: prefetch limits, connections
// that do not read, the memory for unacknowledged messages, and a journal that is behind.
#pragma once

#include "broker/core/context/core_context.h"

#include <set>
#include <unordered_map>
#include <utility>

namespace lvt::broker {

class Consumers {
public:
    explicit Consumers(CoreContext& core) : core_(core) {}

    std::size_t count() const { return consumers_.size(); }
    /// Adds the consumer to its queue's round.
    void add(Consumer& consumer);
    /// Stops deliveries to the consumer, which keeps its unacknowledged messages. Returns its
    /// queue, or null if that has been deleted.
    Queue* remove(Consumer& consumer);
    /// Clears the consumer's unacknowledged list without a requeue, because the messages are held
    /// for its client on another node.
    void forget_unacked(Consumer& consumer);

    /// Returns the consumer for the queue's next message, or null if none may have one.
    Consumer* next(Queue& queue) {
        if (!lacks_memory(queue)) [[likely]]
            return queue.consumers.next();
        hold_back(queue);
        return nullptr;
    }
    /// Returns true if the queue must not deliver until the journal has caught up. A client can
    /// turn any delivery into a dead letter or a move to the tail, which stays in memory until it
    /// is synced. Publishers stop at half of this limit, so they do not starve consumers.
    bool awaits_journal(const Queue& queue) const {
        return core_.commits.unsynced_bytes() > 2 * core_.options.unsynced_bytes_max &&
               (queue.persistent || queue.entry.settings.dead_letter_exchange);
    }
    /// Schedules the queues that next() has held back, if they have memory again.
    void resume_queues() {
        if (!held_back_.empty()) [[unlikely]]
            resume_held_back();
    }

    /// Returns credit and resumes the consumers that were parked on it, longest waiting first.
    void release(Credit& credit, std::uint64_t amount);
    /// Starts the timer that opens a full slow start window if its consumer stays silent.
    void watch_slow_start(Consumer& consumer);
    void run_slow_starts();
    std::optional<Milliseconds> next_slow_start() const {
        return slow_starts_.empty() ? std::nullopt : std::optional(slow_starts_.begin()->first);
    }
    /// Logs, at most once per minute, that unacknowledged messages have reached their memory limit.
    /// Requires that a consumer is parked on that limit.
    void warn_of_unacked();

private:
    bool lacks_memory(const Queue& queue) const {
        return awaits_journal(queue) || (!core_.all_unacked.available() && holds_its_share(queue));
    }
    bool holds_its_share(const Queue& queue) const;
    void hold_back(const Queue& queue);
    void resume_held_back();
    Milliseconds time_until_open(const Consumer& consumer) const;

    CoreContext& core_;
    std::set<storage::QueueUid> held_back_;
    std::uint64_t last_id_ = 0;
    std::unordered_map<std::uint64_t, Consumer*> consumers_;
    std::set<std::pair<Milliseconds, std::uint64_t>> slow_starts_;  // (deadline, consumer id)
    Milliseconds next_warning_{0};
};

}  // namespace lvt::broker
