// Maps the flags and properties of a PUBLISH to AMQP's properties, and back. What AMQP cannot
// express travels in headers that start with "x-mqtt-".
#pragma once

#include "broker/core/message/message.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/mqtt_config.h"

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
};

struct MappingOptions {
    std::uint64_t unique_id = 0;
    ByteView origin = {};
    /// Headers that the broker adds later must not appear as user properties.
    bool keeps_original = false;
};

/// Returns AMQP's properties in wire form. `now` is the wall clock.
[[nodiscard]] Bytes amqp_properties_of(
    const PublishPacket& packet, const MappingOptions& options, const MqttConfig& config,
    Milliseconds now);
[[nodiscard]] std::optional<std::uint64_t> expiration_ms_of(const PublishPacket& packet);

/// The result refers to the message.
[[nodiscard]] MessageTraits traits_of(const Message& message);
/// Appends the properties of MQTT 5. `now` is the wall clock.
void append_mqtt_properties(
    Bytes& out, const Message& message, const MqttConfig& config, Milliseconds now);

}  // namespace lvt::broker::mqtt
