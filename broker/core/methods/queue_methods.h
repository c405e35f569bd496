// QueueMethods: queue.declare and queue.purge, with RabbitMQ's order of checks and error texts.
#pragma once

#include "broker/core/definitions/cluster_changes.h"
#include "broker/core/delivery/direct_replies.h"

namespace lvt::broker {

class Dispatcher;
class QueueLimits;
class RemoteQueues;
class Sessions;

/// Resolves the empty name to the queue that the channel declared last.
amqp::AmqpResult<Bytes> resolve_queue_name(const ChannelState& channel, ByteView name);

class QueueMethods {
public:
    QueueMethods(
        CoreContext& core, Sessions& sessions, QueueLimits& queue_limits, Dispatcher& dispatcher,
        DirectReplies& replies, RemoteQueues& remote, ClusterChanges& changes)
        : core_(core),
          sessions_(sessions),
          queue_limits_(queue_limits),
          dispatcher_(dispatcher),
          replies_(replies),
          remote_(remote),
          changes_(changes) {}

    Done run(ChannelState& channel, const amqp::QueueDeclare& method);
    Done run(ChannelState& channel, const amqp::QueuePurge& method);

    /// Finds the named or last declared queue for consume, get and purge. Fails if it is exclusive
    /// to another connection, or if the user may not read it.
    amqp::AmqpResult<QueueEntry*> find_readable(ChannelState& channel, ByteView name);

private:
    Done declare_passive(ChannelState& channel, const amqp::QueueDeclare& method);
    /// Gives the queue of an MQTT session the x-expires of the declaration.
    Done change_expiry(
        ChannelState& channel, const QueueEntry& queue, const amqp::QueueDeclare& method);
    Done make(ChannelState& channel, const amqp::QueueDeclare& method);
    /// Replies once the queue exists, whether this declaration or another one created it.
    Done answer(ChannelState& channel, const amqp::QueueDeclare& method);
    amqp::AmqpResult<QueueEntry*> find_accessible(ChannelState& channel, ByteView name);

    CoreContext& core_;
    Sessions& sessions_;
    QueueLimits& queue_limits_;
    Dispatcher& dispatcher_;
    DirectReplies& replies_;
    RemoteQueues& remote_;
    ClusterChanges& changes_;
};

/// Checks the permissions for a dead-letter or alternate exchange: the user must be able to read
/// from `name` and to write to `target`.
Done check_forwarding(
    const Topology& topology, const SessionState& session, ByteView kind, ByteView name,
    const std::optional<Bytes>& target);

}  // namespace lvt::broker
