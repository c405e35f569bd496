// What the arguments of queues, exchanges and consumers may say. RabbitMQ 3.10's rules, their order and their words.
#pragma once

#include "broker/config/compatibility.h"
#include "broker/core/queue/queue_entry.h"
#include "protocol/amqp/amqp_error.h"
#include "protocol/amqp/method.h"

namespace lvt::broker {

// All answer precondition_failed, which closes the channel.

/// Returns RabbitMQ's error for the value of an argument.
amqp::AmqpError invalid_argument(
    ByteView argument, ByteView queue, ByteView vhost, ByteView complaint);

/// Of a queue that is to be made under this name.
amqp::AmqpResult<void> check_queue_arguments(
    const amqp::QueueDeclare& declare, ByteView name, ByteView vhost);
/// Of an exchange that is to be made: what its type asks for.
amqp::AmqpResult<void> check_exchange_arguments(const amqp::ExchangeDeclare& declare);
amqp::AmqpResult<void> check_consume_arguments(
    const amqp::Table& arguments, const QueueEntry& queue, ByteView vhost,
    const Compatibility& compatibility);

/// An argument that names an exchange (x-dead-letter-exchange, alternate-exchange): that name, nothing where it is absent.
/// `of`: "queue" or "exchange", and its name.
amqp::AmqpResult<std::optional<Bytes>> exchange_argument(
    const amqp::Table& arguments, ByteView argument, ByteView of, ByteView name, ByteView vhost);

/// Returns the x-consumer-timeout of a basic.consume, unless it is missing or 0.
std::optional<Milliseconds> requested_timeout(const amqp::Table& consume_arguments);

}  // namespace lvt::broker
