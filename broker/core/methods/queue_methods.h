// QueueMethods: queue.declare, delete and purge. What they check, in RabbitMQ's order and words, and what they change.
#pragma once

#include "broker/core/definitions/cluster_changes.h"
#include "broker/core/delivery/direct_replies.h"

namespace lvt::broker {

class RemoteQueues;
struct ReplicationEvents;
class Sessions;

/// The empty name stands for the queue that the channel declared last.
amqp::AmqpResult<Bytes> resolve_queue_name(const ChannelState& channel, ByteView name);

class QueueMethods {
public:
    QueueMethods(
        CoreContext& core, QueueLimits& queue_limits, Dispatcher& dispatcher,
        Definitions& definitions, ClusterChanges& changes, DirectReplies& replies,
        Sessions& sessions, RemoteQueues& remote, ReplicationEvents& replication)
        : core_(core),
          queue_limits_(queue_limits),
          dispatcher_(dispatcher),
          definitions_(definitions),
          changes_(changes),
          replies_(replies),
          sessions_(sessions),
          remote_(remote),
          replication_(replication) {}

    Done run(ChannelState& channel, const amqp::QueueDeclare& method);
    Done run(ChannelState& channel, const amqp::QueueDelete& method);
    Done run(ChannelState& channel, const amqp::QueuePurge& method);

    /// The named or last declared queue, where this connection may use and the user read it: consume, get, purge.
    amqp::AmqpResult<QueueEntry*> find_readable(ChannelState& channel, ByteView name);

private:
    Done look(ChannelState& channel, const amqp::QueueDeclare& method);
    Done make(ChannelState& channel, const amqp::QueueDeclare& method);
    /// It is there, made by this declaration or by another one.
    Done answer(ChannelState& channel, const amqp::QueueDeclare& method);
    amqp::AmqpResult<QueueEntry*> find_accessible(ChannelState& channel, ByteView name);

    CoreContext& core_;
    QueueLimits& queue_limits_;
    Dispatcher& dispatcher_;
    Definitions& definitions_;
    ClusterChanges& changes_;
    DirectReplies& replies_;
    Sessions& sessions_;
    RemoteQueues& remote_;
    ReplicationEvents& replication_;
};

/// What forwards messages on its own (a dead-letter or alternate exchange) needs the right to read here and to write there.
Done check_forwarding(
    const Topology& topology, const SessionState& session, ByteView kind, ByteView name,
    const std::optional<Bytes>& target);

}  // namespace lvt::broker
