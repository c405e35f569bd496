// ConsumerFailover: attaches the consumers of this node's clients to their queue's new leader,
// where ConsumerTakeover receives them. They keep their unacknowledged messages.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

#include <optional>
#include <vector>

namespace lvt::broker {

class Consumers;
class QueueLimits;
class RemoteQueues;
class Sessions;

class ConsumerFailover {
public:
    ConsumerFailover(
        CoreContext& core, Sessions& sessions, Consumers& consumers, QueueLimits& queue_limits,
        RemoteQueues& remote)
        : core_(core),
          sessions_(sessions),
          consumers_(consumers),
          queue_limits_(queue_limits),
          remote_(remote) {}

    /// Registers a consumer that has lost its queue's leader.
    void add(const ChannelKey& channel, ConsumerSlot slot);
    /// Makes a local consumer wait for the next leader, when this node loses the queue's shard.
    void detach_local_consumer(Consumer& consumer);
    /// Attaches the consumers whose queue has a leader, and cancels those whose queue is deleted.
    /// The others keep waiting, however long their queue has no majority.
    void attach_pending();
    /// Returns true if a consumer of the queue has yet to attach to its leader.
    bool is_moving(storage::QueueUid queue) const;
    std::optional<Milliseconds> next_deadline() const;

private:
    struct Moving {
        ChannelKey channel;
        ConsumerSlot slot = 0;
    };
    /// Returns true if the consumer does not need to wait any longer.
    bool move(const Moving& one);
    /// Attaches the consumer to its queue's leader. Returns false if there is none.
    bool consume_again(ChannelState& channel, const QueueEntry& queue, ConsumerSlot slot);

    CoreContext& core_;
    Sessions& sessions_;
    Consumers& consumers_;
    QueueLimits& queue_limits_;
    RemoteQueues& remote_;
    std::vector<Moving> moving_;
    /// The monotonic time of the next try.
    Milliseconds next_try_{0};
};

}  // namespace lvt::broker
