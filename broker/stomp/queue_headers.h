// Reads the headers that describe a queue or a consumer.
#pragma once

#include "broker/stomp/destination.h"
#include "protocol/amqp/method.h"
#include "protocol/base/random.h"

namespace lvt::broker::stomp {

/// Returns whether a SUBSCRIBE or UNSUBSCRIBE says that its subscription is durable.
[[nodiscard]] bool asks_for_durability(const Frame& frame);

/// Returns the name of the queue that a subscription binds to a topic or an exchange. A durable one
/// gets RabbitMQ's name, so that imported queues are found again.
[[nodiscard]] Checked<Bytes> subscription_queue(const Frame& frame, ByteView key, Random& random);

[[nodiscard]] Checked<amqp::QueueDeclare> declaration_of(
    const Frame& frame, Destination::Kind kind, Bytes queue);

[[nodiscard]] Checked<amqp::Table> consumer_arguments(const Frame& frame);

/// Returns false for a name of direct reply-to, whose declaration can succeed without a queue.
bool declaration_creates(ByteView queue);

}  // namespace lvt::broker::stomp
