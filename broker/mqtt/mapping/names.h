// Translates MQTT's topics to routing keys and back, and names the queues of sessions.
#pragma once

#include "broker/mqtt/mqtt_config.h"
#include "protocol/base/short_view.h"

#include <array>

namespace lvt::broker::mqtt {

/// Holds a topic or a routing key without an allocation.
class ShortText {
public:
    /// Returns the routing key of a topic, unless it is too long.
    static std::optional<ShortText> key_of(ByteView topic, const MqttConfig& config) {
        return translated(topic, '.', config);
    }
    /// Does the same for the exact key (core/api/dotted_topic.h) of a topic or filter.
    static std::optional<ShortText> exact_key_of(ByteView topic, const MqttConfig& config) {
        return translated(topic, '/', config);
    }
    /// Reverses exact_key_of() for a topic. An AMQP client's key may give an invalid one.
    static ShortText topic_of(ShortView key, const MqttConfig& config);

    ShortView view() const { return ShortView::sized(bytes_.data(), size_); }

private:
    static std::optional<ShortText> translated(ByteView topic, char dot, const MqttConfig& config);

    std::array<char, ShortView::kBytesMax> bytes_;
    std::uint8_t size_ = 0;
};

/// Returns the filter with slashes for its dots, as RabbitMQ and earlier versions have bound it.
[[nodiscard]] Bytes without_dots(ByteView filter);

/// Requires a valid filter, which may be shared, that is short enough.
[[nodiscard]] Bytes binding_key_of(ByteView filter, const MqttConfig& config);
[[nodiscard]] bool has_binding_key(ByteView filter, const MqttConfig& config);

/// Returns the SHA-256 of the text in hexadecimal.
[[nodiscard]] Bytes digest_of(ByteView text);

/// The queue of QoS 1 also has the messages of QoS 2.
[[nodiscard]] Bytes session_queue_name(ByteView client_id, std::uint8_t qos);
[[nodiscard]] Bytes shared_queue_name(ByteView group, ByteView filter);

/// A client ID in its virtual host.
struct ClientName {
    /// Reverses key().
    static ClientName of(ByteView key) {
        const std::size_t end = key.find('\0');
        return {Bytes(key.substr(0, end)), Bytes(key.substr(end + 1))};
    }
    /// A client ID has no null character.
    Bytes key() const { return id + '\0' + vhost; }

    Bytes id;
    Bytes vhost;
};

}  // namespace lvt::broker::mqtt
