// BasicMethods: consume, cancel, get, acknowledge, qos, recover, and the methods that need no room of their own.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class ClusterChanges;
class Consumers;
class DirectReplies;
class Requeue;
class Paging;
class QueueMethods;
class Dispatcher;
class QueueLimits;
class RemoteQueues;
class Sessions;
class Settlement;
class Tracer;
class Transactions;

class BasicMethods {
public:
    BasicMethods(
        CoreContext& core, Sessions& sessions, RemoteQueues& remote, Paging& paging,
        Consumers& consumers, Requeue& returns, QueueLimits& queue_limits, Dispatcher& dispatcher,
        Settlement& settlement, Tracer& tracer, DirectReplies& replies, Transactions& transactions,
        ClusterChanges& changes, QueueMethods& queue_methods)
        : core_(core),
          sessions_(sessions),
          remote_(remote),
          paging_(paging),
          consumers_(consumers),
          requeue_(returns),
          queue_limits_(queue_limits),
          dispatcher_(dispatcher),
          settlement_(settlement),
          tracer_(tracer),
          replies_(replies),
          transactions_(transactions),
          changes_(changes),
          queue_methods_(queue_methods) {}

    // Commands of a channel that does not wait.
    void perform(ChannelState& channel, Settle& command);
    void perform(ChannelState& channel, Consume& command);
    void perform(ChannelState& channel, Cancel& command);
    void perform(ChannelState& channel, Recover& command);
    void perform(ChannelState& channel, TakeHeld& command);

    // The caller fails the channel with an error.
    Done run(ChannelState& channel, const amqp::ChannelFlow& method);
    Done run(ChannelState& channel, const amqp::AccessRequest&);
    Done run(ChannelState& channel, const amqp::ConfirmSelect& method);
    Done run(ChannelState& channel, const amqp::TxSelect&);
    Done run(ChannelState& channel, const amqp::TxCommit&);
    Done run(ChannelState& channel, const amqp::TxRollback&);
    Done run(ChannelState& channel, const amqp::BasicQos& method);
    Done run(ChannelState& channel, const amqp::BasicGet& method);
    Done consume(ChannelState& channel, Consume& command);

    /// An auto-delete queue goes with its last one.
    void queue_lost_consumer(Queue& queue);
    /// Each basic.get that waits for the queue, once more.
    void resume_gets(Queue& queue);
    /// Here, or at the node that serves the queue.
    void settle(ChannelState& channel, const Settle& command);

private:
    Queue* cancel(ChannelState& channel, Consumer& consumer, const Cancel& command);
    /// It goes with its last consumer.
    static bool is_done_with(const Queue& queue);
    void hand_to_get(ChannelState& channel, Queue& queue, bool no_ack);

    CoreContext& core_;
    Sessions& sessions_;
    RemoteQueues& remote_;
    Paging& paging_;
    Consumers& consumers_;
    Requeue& requeue_;
    QueueLimits& queue_limits_;
    Dispatcher& dispatcher_;
    Settlement& settlement_;
    Tracer& tracer_;
    DirectReplies& replies_;
    Transactions& transactions_;
    ClusterChanges& changes_;
    QueueMethods& queue_methods_;
};

}  // namespace lvt::broker
