// Checks a user's permissions for exchanges and queues.
#pragma once

#include "broker/auth/access.h"
#include "broker/core/topology/topology.h"
#include "protocol/amqp/amqp_error.h"

namespace lvt::broker {

struct SessionState;

/// This is the result of a method that yields nothing but a possible error.
using Done = amqp::AmqpResult<void>;

/// Exclusive queues are locked to all but one connection.
inline bool is_locked(const QueueEntry& queue, const SessionState& session) {
    return queue.exclusive && queue.owner != &session;
}

/// Returns whether the principal has the permission for a queue or exchange of that name. It
/// ignores Principal::decider.
bool has_right(
    const Topology& topology, const Principal& principal, const VirtualHost& vhost, Right right,
    ByteView name);
/// Returns whether the rights allow the routing key at that topic exchange. The ID of an MQTT
/// client replaces {client_id} in the pattern.
bool has_topic_right(
    const Rights& rights, ByteView vhost, Right right, ByteView exchange, ByteView key,
    ByteView client_id = {});
/// Returns access_refused if the session's user lacks the permission. `kind` is "exchange" or
/// "queue".
Done check_right(
    const Topology& topology, const SessionState& session, Right right, ByteView kind,
    ByteView name);
/// Returns access_refused if the session's user has none of the three permissions.
Done check_any_right(
    const Topology& topology, const SessionState& session, ByteView kind, ByteView name);
/// Returns not_allowed if the session's user has no access to the virtual host.
Done check_vhost_right(const Topology& topology, const SessionState& session, const Bytes& vhost);
/// Checks the permission to publish (write) or bind (read) with the routing key. It is always
/// granted for an exchange that is not a topic exchange.
Done check_topic_right(
    const Topology& topology, const SessionState& session, Right right, const Exchange& exchange,
    ByteView key);
/// Checks the permissions to read from the exchange with this binding key.
Done check_source_right(
    const Topology& topology, const SessionState& session, ByteView name, ByteView key);

}  // namespace lvt::broker
