// The errors that methods on exchanges and queues share, in RabbitMQ's words.
#pragma once

#include "broker/core/topology/virtual_host.h"
#include "protocol/amqp/amqp_error.h"

namespace lvt::broker {

/// `kind`: "exchange" or "queue".
amqp::AmqpError not_found(ByteView kind, ByteView name, const VirtualHost& vhost);
amqp::AmqpError reserved_name(ByteView kind, ByteView name);
amqp::AmqpError default_exchange_refused();
/// It belongs to another connection, or is not as exclusive as the client thinks.
amqp::AmqpError locked(const QueueEntry& queue);

/// `home`: the node that has it.
amqp::AmqpError home_is_down(const QueueEntry& queue, ByteView home);
/// Of a replicated one: nobody has a majority.
amqp::AmqpError no_leader_error(const QueueEntry& queue);
/// Returns the error for a conditional deletion that has got no verdict in time.
amqp::AmqpError no_verdict_error();
/// Returns whether a majority was missing, so that the same request may succeed later. AMQP has no
/// reply code for that.
bool lacks_majority(const amqp::AmqpError& error);

/// Names the method in an error that has none yet.
template <class M>
amqp::AmqpError caused_by(amqp::AmqpError error) {
    if (error.class_id == 0) {
        error.class_id = M::kClassId;
        error.method_id = M::kMethodId;
    }
    return error;
}

/// RabbitMQ drops line ends from names where things are declared, bound and deleted, not where queues are read.
Bytes without_line_ends(ByteView name);

/// `method` is the name of a method that streams do not have.
amqp::AmqpError not_for_streams(ByteView method, const QueueEntry& stream);

}  // namespace lvt::broker
