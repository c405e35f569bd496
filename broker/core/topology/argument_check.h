// Is a declaration the same as what exists? RabbitMQ's checks, order and words.
#pragma once

#include "broker/core/queue/queue_entry.h"
#include "broker/core/topology/exchange.h"
#include "protocol/amqp/method.h"

namespace lvt::broker {

/// precondition_failed "inequivalent arg ..." where it is not.
amqp::AmqpResult<void> check_equivalent(
    const QueueEntry& queue, const amqp::QueueDeclare& declare, ByteView vhost);
amqp::AmqpResult<void> check_equivalent(
    const Exchange& exchange, const amqp::ExchangeDeclare& declare, ByteView vhost);

}  // namespace lvt::broker
