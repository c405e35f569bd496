// What users may do with exchanges and queues.
#pragma once

#include "broker/core/topology/topology.h"
#include "protocol/amqp/amqp_error.h"

namespace lvt::broker {

struct SessionState;

enum class Right : std::uint8_t { configure, write, read };

/// What a method comes to, where there is nothing to answer with but the fault.
using Done = amqp::AmqpResult<void>;

/// Exclusive queues are locked to all but one connection.
inline bool is_locked(const QueueEntry& queue, const SessionState& session) {
    return queue.exclusive && queue.owner != &session;
}

/// Whether a user may do that to a queue or exchange of that name.
bool has_right(
    const Topology& topology, ByteView user, const VirtualHost& vhost, Right right, ByteView name);
/// access_refused where the session's user has no such right. `kind`: "exchange" or "queue".
Done check_right(
    const Topology& topology, const SessionState& session, Right right, ByteView kind,
    ByteView name);
/// write: publish with the routing key; read: bind with it. Always granted where the exchange is no topic exchange.
Done check_topic_right(
    const Topology& topology, const SessionState& session, Right right, const Exchange& exchange,
    ByteView key);

}  // namespace lvt::broker
