// What a publish may have in its properties.
#pragma once

#include "protocol/amqp/method.h"
#include "protocol/amqp/properties.h"

#include <optional>

namespace lvt::broker {

/// check_publish_properties() for any publish.
amqp::AmqpResult<void> check_each_property(
    const amqp::PropertiesScan& scan, ByteView user, bool impersonator, bool any_delivery_mode);

/// precondition_failed, in RabbitMQ's words: a foreign user_id where the user is no impersonator, an unknown delivery mode, a malformed
/// expiration.
inline amqp::AmqpResult<void> check_publish_properties(
    const amqp::PropertiesScan& scan, ByteView user, bool impersonator,
    bool any_delivery_mode = false) {
    // Nearly all publishes have nothing that could be wrong.
    if (!scan.has(amqp::property::kUserId | amqp::property::kExpiration) &&
        (scan.delivery_mode == 1 || scan.persistent() || !scan.has(amqp::property::kDeliveryMode)))
        return {};
    return check_each_property(scan, user, impersonator, any_delivery_mode);
}

/// Returns the properties with their headers as RabbitMQ 4 delivers them: sorted by name, each name
/// once, and 64-bit integers with the tag l. Returns nothing if they are like that already.
std::optional<Bytes> with_normalized_headers(ByteView properties);

/// What a channel performs instead of a publish with this fault: the core answers with the fault, unless the user may not publish there or
/// there is no such exchange.
amqp::BasicReturn refused_publish(Bytes exchange, Bytes routing_key, amqp::AmqpError fault);

}  // namespace lvt::broker
