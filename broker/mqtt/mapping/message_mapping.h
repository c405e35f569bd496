// Maps the flags and properties of a PUBLISH to AMQP's properties, and back. What AMQP cannot
// express travels in headers that start with "x-mqtt-".
#pragma once

#include "broker/core/message/message.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/mqtt_config.h"
#include "protocol/base/random.h"

namespace lvt::broker::mqtt {

/// With this limit, the AMQP properties of a message fit into a frame of the default size.
inline constexpr std::size_t kPropertyBytesMax = std::size_t{48} * 1024;
/// The core accepts no longer expiration, which is ten years.
inline constexpr std::uint32_t kExpirySecondsMax = 315'360'000;

/// MQTT's view of a stored message, without its properties.
struct MessageTraits {
    std::uint8_t qos = 0;
    bool retain = false;
    /// It identifies a message of QoS 2, and is 0 for others.
    std::uint64_t unique_id = 0;
    /// This is the publisher's client ID, if that client has a subscription with No Local.
    ByteView origin = {};
    /// This is the published topic if it has dots, which its routing key does not tell.
    ByteView dotted_topic = {};
};

struct MappingOptions {
    std::uint64_t unique_id = 0;
    ByteView origin = {};
    /// The message is the retained copy of a stored will, for which the table always has room.
    bool is_retained_will = false;
};

/// Returns the packet as a message for the exchange and key. `now` is the wall clock.
[[nodiscard]] MessagePtr message_of(
    MessagePool& pool, const PublishPacket& packet, ShortView exchange, ShortView key,
    const MappingOptions& options, const MqttConfig& config, Milliseconds now);
/// Returns a value for MappingOptions::unique_id that no repeat of the packet would have.
[[nodiscard]] inline std::uint64_t random_unique_id(Random& random) {
    return random.next() >> 1 | 1;
}

/// The result refers to the message.
[[nodiscard]] MessageTraits traits_of(const Message& message);
/// Returns the message's dotted topic, unless it has none or has been routed under another key.
[[nodiscard]] ByteView published_topic(
    const Message& message, const MessageTraits& traits, const MqttConfig& config);
/// Returns true if the message carries its properties as an MQTT client has sent them.
[[nodiscard]] bool has_original_properties(const Message& message);
/// Appends the properties of MQTT 5. `now` is the wall clock.
void append_mqtt_properties(
    Bytes& out, const Message& message, const MqttConfig& config, Milliseconds now);

}  // namespace lvt::broker::mqtt
