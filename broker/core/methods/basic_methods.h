// BasicMethods: consume, cancel, get, qos, recover, and the small methods of other classes.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class ClusterChanges;
class Consumers;
class DirectReplies;
class Dispatcher;
class Paging;
class QueueClosing;
class QueueLimits;
class QueueMethods;
class RemoteQueues;
class Requeue;
class Sessions;
class Tracer;
class Transactions;

class ForwardedSessions;
class Streams;

class BasicMethods {
public:
    BasicMethods(
        CoreContext& core, Sessions& sessions, Paging& paging, Consumers& consumers,
        Requeue& requeue, QueueLimits& queue_limits, Dispatcher& dispatcher, DirectReplies& replies,
        RemoteQueues& remote, ClusterChanges& changes, QueueClosing& closing, Tracer& tracer,
        Transactions& transactions, QueueMethods& queue_methods, Streams& streams,
        ForwardedSessions& forwarded)
        : core_(core),
          sessions_(sessions),
          paging_(paging),
          consumers_(consumers),
          requeue_(requeue),
          queue_limits_(queue_limits),
          dispatcher_(dispatcher),
          replies_(replies),
          remote_(remote),
          changes_(changes),
          closing_(closing),
          tracer_(tracer),
          transactions_(transactions),
          queue_methods_(queue_methods),
          streams_(streams),
          forwarded_(forwarded) {}

    // These functions require that the channel is not paused.
    void perform(ChannelState& channel, Consume& command);
    void perform(ChannelState& channel, Cancel& command);
    void perform(ChannelState& channel, Recover& command);
    void perform(ChannelState& channel, TakeHeld& command);
    void perform(ChannelState& channel, AwaitAttempt& command);
    void perform(ChannelState& channel, StopDeliveries& /*command*/) { stop_deliveries(channel); }

    // If one of these functions returns an error, the caller fails the channel.
    Done run(ChannelState& channel, const amqp::ChannelFlow& method);
    Done run(ChannelState& channel, const amqp::AccessRequest&);
    Done run(ChannelState& channel, const amqp::ConfirmSelect& method);
    Done run(ChannelState& channel, const amqp::TxSelect&);
    Done run(ChannelState& channel, const amqp::TxCommit&);
    Done run(ChannelState& channel, const amqp::TxRollback&);
    Done run(ChannelState& channel, const amqp::BasicQos& method);
    Done run(ChannelState& channel, const amqp::BasicGet& method);
    /// Cancels the consumer in the slot of a new one. The client's node may have moved it to a new
    /// leader of its queue that this node has not heard of yet.
    void free_slot(ChannelState& channel, ConsumerSlot slot);
    /// `resumed` is null unless the consumer comes from the previous leader.
    Done consume(ChannelState& channel, Consume& command, const StreamPlace* resumed = nullptr);

    /// Deletes an auto-delete queue that has lost its last consumer. Returns true if it will call
    /// `judged` when the cluster has deleted or kept the queue.
    bool queue_lost_consumer(Queue& queue, std::function<void()> judged = {});
    /// Retries each basic.get that waits for the queue.
    void resume_gets(Queue& queue);
    /// Stops the channel's deliveries at all nodes. A client discards what arrives after its close,
    /// so such a message would be lost, or be kept from other consumers until the close ends.
    void stop_deliveries(ChannelState& channel);

private:
    Done consume_table(ChannelState& channel, Consume& command);
    Done consume_stream(
        ChannelState& channel, Queue& queue, const Consume& command, const StreamPlace* resumed);
    Consumer& add_consumer(ChannelState& channel, Queue& queue, const Consume& command);
    Queue* cancel(ChannelState& channel, Consumer& consumer, const Cancel& command);
    /// Returns true if the queue is auto-delete and has lost its last consumer.
    bool is_done_with(const Queue& queue) const;
    void set_prefetch(ChannelState& channel, std::uint16_t count, bool is_global);
    void deliver_to_get(ChannelState& channel, Queue& queue, bool no_ack);

    CoreContext& core_;
    Sessions& sessions_;
    Paging& paging_;
    Consumers& consumers_;
    Requeue& requeue_;
    QueueLimits& queue_limits_;
    Dispatcher& dispatcher_;
    DirectReplies& replies_;
    RemoteQueues& remote_;
    ClusterChanges& changes_;
    QueueClosing& closing_;
    Tracer& tracer_;
    Transactions& transactions_;
    QueueMethods& queue_methods_;
    Streams& streams_;
    ForwardedSessions& forwarded_;
    /// This credit never becomes available.
    Credit no_credit_{1, 1, {}};
};

}  // namespace lvt::broker
