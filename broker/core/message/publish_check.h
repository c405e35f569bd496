// Checks and builds the message that a client publishes, whatever its protocol is.
#pragma once

#include "broker/config/compatibility.h"
#include "broker/core/message/expiration.h"
#include "broker/core/message/message.h"
#include "protocol/amqp/method.h"
#include "protocol/amqp/properties.h"

#include <optional>

namespace lvt::broker {

/// Says who publishes, and by which rules.
struct Sender {
    const Compatibility& compatibility;
    ByteView user;
    /// The user may publish with the user_id of another.
    bool is_impersonator = false;
};

/// Has all of a client's message but its body.
struct MessageHead {
    ShortView exchange;
    ShortView routing_key;
    ByteView properties;
    /// This is the result of scanning `properties`.
    const amqp::PropertiesScan& scan;
};

/// This is the slow path of check_publish_properties().
amqp::AmqpResult<void> check_each_property(const amqp::PropertiesScan& scan, const Sender& sender);

/// Fails with precondition_failed and RabbitMQ's text for a foreign user_id, an unknown delivery
/// mode or a malformed expiration.
inline amqp::AmqpResult<void> check_publish_properties(
    const amqp::PropertiesScan& scan, const Sender& sender) {
    // Nearly all publishes have nothing that could be wrong.
    if (!scan.has(amqp::property::kUserId | amqp::property::kExpiration) &&
        (scan.delivery_mode == 1 || scan.persistent() || !scan.has(amqp::property::kDeliveryMode)))
        return {};
    return check_each_property(scan, sender);
}

/// Returns the properties with their headers as RabbitMQ 4 delivers them: sorted by name, each name
/// once, and 64-bit integers with the tag l. Returns nothing if they are like that already.
std::optional<Bytes> with_normalized_headers(ByteView properties);

/// Checks the message as check_publish_properties() does, and then calls
/// `build(const MessageParts&)`. The parts are valid only during that call.
template <class Build>
amqp::AmqpResult<void> build_checked(
    const Sender& sender, const MessageHead& head, std::uint64_t body_size, Build build) {
    const amqp::PropertiesScan& scan = head.scan;
    if (auto checked = check_publish_properties(scan, sender); checked.has_error()) [[unlikely]]
        return checked;
    MessageParts parts{
        head.exchange,
        head.routing_key,
        head.properties,
        body_size,
        scan.priority,
        scan.persistent()};
    if (scan.has(amqp::property::kExpiration))
        parts.expiration_ms = std::get<std::uint64_t>(parse_expiration(scan.expiration));
    std::optional<Bytes> normalized;
    if (sender.compatibility.normalizes_headers && scan.has(amqp::property::kHeaders))
        normalized = with_normalized_headers(head.properties);
    if (normalized) parts.properties = *normalized;
    build(parts);
    return {};
}

/// Does the same for a message whose body is complete.
amqp::AmqpResult<MessagePtr> build_checked(
    MessagePool& pool, const Sender& sender, const MessageHead& head, ByteView body);

}  // namespace lvt::broker
