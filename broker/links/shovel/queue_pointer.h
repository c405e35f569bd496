// A queue pointer lets a broker that has lost its data find the queue of its shovel again.
//
// The source names that queue, because policies and permissions treat the prefix `amq.` specially,
// and no client may choose it. The pointer is an internal exchange with a name that the broker can
// derive, and its argument alternate-exchange holds the queue's name. It stores no message, and it
// is bound to the queue and auto-delete, so it ends with the queue.
//
// AMQP has no method that reads an argument. But a declaration with another value fails, and the
// error names the current one. So one method either creates the pointer or reads it.
#pragma once

#include "broker/links/runtime/link.h"

namespace lvt::broker {

/// Returns an empty string if the shovel must have no pointer. `broker` is BrokerIdentity::text.
[[nodiscard]] Bytes queue_pointer_name(
    const Bytes& broker, const LinkId& shovel, const Bytes& exchange, const Bytes& key,
    const amqp::Table& arguments);

[[nodiscard]] amqp::ExchangeDeclare queue_pointer(
    const Bytes& name, const Bytes& shovel, const Bytes& queue);

/// Returns the queue's name from the error of such a declaration, if it has one.
[[nodiscard]] std::optional<Bytes> queue_pointed_at(const EndpointError& error);

}  // namespace lvt::broker
