// ConsumerTakeover: a new leader takes over the consumers of the previous one. Their clients notice
// nothing: they keep their unacknowledged messages and acknowledge them as before.
//
// These messages may have to be read from the store. Until then the queue delivers nothing, and the
// channel waits.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/delivery/queue_limits.h"

namespace lvt::broker {

class Acks;
class BasicMethods;
class ConsumerFailover;
class Sessions;

class ConsumerTakeover {
public:
    ConsumerTakeover(
        CoreContext& core, Sessions& sessions, QueueLimits& queue_limits,
        ConsumerFailover& consumer_failover, Acks& acks, BasicMethods& basic)
        : core_(core),
          sessions_(sessions),
          queue_limits_(queue_limits),
          consumer_failover_(consumer_failover),
          acks_(acks),
          basic_(basic) {}

    /// Requires that the channel is not paused.
    void attach(ChannelState& channel, Attach& command);
    /// Reserves the messages of a command that must wait for its channel. Their queue does not wait,
    /// and would otherwise deliver them again, or drop them for a TTL or a length limit.
    void reserve_ahead(const ChannelState& channel, const Attach& command);

private:
    /// Starts the consumer. Returns false if it cannot consume at this node.
    bool begin(ChannelState& channel, Attach& command);
    void restore_unacked(ChannelState& channel, Consumer& consumer, const ClaimList& claims);
    /// Requeues the claimed messages that the consumer has not received.
    void release(Queue& queue, const std::vector<ClaimedMessage>& messages);
    void settle_again(ChannelState& channel, const Attach& command);

    CoreContext& core_;
    Sessions& sessions_;
    QueueLimits& queue_limits_;
    ConsumerFailover& consumer_failover_;
    Acks& acks_;
    BasicMethods& basic_;
};

}  // namespace lvt::broker
