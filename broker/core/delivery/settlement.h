// Settlement: applies acks, rejects and nacks to the queues of this node. This includes those of
// other nodes' clients, which arrive through remote/forwarded_sessions.
#pragma once

#include "broker/core/delivery/requeue.h"

#include <limits>

namespace lvt::broker {

class Settlement {
public:
    Settlement(CoreContext& core, Consumers& consumers, DeadLetters& dead_letters, Requeue& returns)
        : core_(core), consumers_(consumers), dead_letters_(dead_letters), requeue_(returns) {}

    void settle(ChannelState& channel, const Settle& command);
    /// These settle messages that no channel of this node has among its unacknowledged ones.
    void discard(Queue& queue, QueuedMessage entry) {
        dead_letters_.discard(queue, std::move(entry), DeathReason::rejected);
    }
    void requeue(Queue& queue, std::vector<QueuedMessage> entries, ReturnedBy by) {
        requeue_.requeue(queue, std::move(entries), by);
    }
    /// Returns how much may be read from a publisher's socket at once. A backlog lowers it, because
    /// each turn would otherwise have thousands of publishes for one window of deliveries.
    std::size_t read_bytes_max() const {
        return core_.now.monotonic < behind_until_ ? read_bytes_behind_
                                                   : std::numeric_limits<std::size_t>::max();
    }

private:
    void note_backlog(const Queue& queue);

    CoreContext& core_;
    Consumers& consumers_;
    DeadLetters& dead_letters_;
    Requeue& requeue_;
    // While an acknowledging consumer lags, reads are limited to this size until this time.
    std::size_t read_bytes_behind_ = 0;
    Milliseconds behind_until_{0};
};

}  // namespace lvt::broker
