#include "broker/mqtt/mapping/names.h"

#include "broker/core/api/queue_names.h"
#include "broker/mqtt/codec.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/sha.h>

#include <algorithm>

namespace lvt::broker::mqtt {
namespace {

/// With `mqtt.sparkplug`, the topic "spBv1.0/a" has the routing key "spBv1___0.a".
constexpr std::size_t kSparkplugDotAt = 5;
constexpr ByteView kSparkplugDot = "___";

bool is_sparkplug(ByteView text, ByteView dot) {
    return (text.starts_with("spAv") || text.starts_with("spBv")) &&
           text.size() > kSparkplugDotAt && text.substr(kSparkplugDotAt).starts_with(dot);
}

Bytes mqtt_queue_name(ByteView prefix, ByteView id, ByteView suffix) {
    // The core removes line ends from a queue's name, which would give two clients one queue.
    const bool fits = prefix.size() + id.size() + suffix.size() <= ShortView::kBytesMax &&
                      id.find_first_of("\r\n") == ByteView::npos;
    return fmt::format("{}{}{}", prefix, fits ? Bytes(id) : digest_of(id), suffix);
}

}  // namespace

std::optional<ShortText> ShortText::translated(ByteView topic, char dot, const MqttConfig& config) {
    const bool escapes = config.sparkplug && is_sparkplug(topic, ".");
    const std::size_t size = topic.size() + (escapes ? kSparkplugDot.size() - 1 : 0);
    std::optional<ShortText> out;
    if (size > ShortView::kBytesMax) return out;
    out.emplace().size_ = static_cast<std::uint8_t>(size);
    char* to = out->bytes_.data();
    if (escapes) {
        to = std::ranges::copy(topic.substr(0, kSparkplugDotAt), to).out;
        to = std::ranges::copy(kSparkplugDot, to).out;
        topic.remove_prefix(kSparkplugDotAt + 1);
    }
    for (const char c : topic) *to++ = c == '/' ? '.' : c == '.' ? dot : c == '+' ? '*' : c;
    return out;
}

ShortText ShortText::topic_of(ShortView key, const MqttConfig& config) {
    ShortText out;
    char* to = out.bytes_.data();
    if (config.sparkplug && is_sparkplug(key, kSparkplugDot)) {
        to = std::ranges::copy(key.substr(0, kSparkplugDotAt), to).out;
        *to++ = '.';
        key.remove_prefix(kSparkplugDotAt + kSparkplugDot.size());
    }
    for (const char c : key) *to++ = c == '.' ? '/' : c == '/' ? '.' : c;
    out.size_ = static_cast<std::uint8_t>(to - out.bytes_.data());
    return out;
}

Bytes without_dots(ByteView filter) {
    Bytes out(filter);
    // The name of a group is no part of a binding.
    std::replace(out.end() - std::ssize(parse_filter(filter)->filter), out.end(), '.', '/');
    return out;
}

Bytes binding_key_of(ByteView filter, const MqttConfig& config) {
    return Bytes(ShortText::exact_key_of(parse_filter(filter)->filter, config)->view());
}

bool has_binding_key(ByteView filter, const MqttConfig& config) {
    // The name of a group is limited like a topic.
    const std::optional<TopicFilter> parts = parse_filter(filter);
    return parts && ShortView::of(parts->group) && ShortText::key_of(parts->filter, config);
}

Bytes digest_of(ByteView text) {
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
    SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
    return fmt::format("{:02x}", fmt::join(digest, ""));
}

Bytes session_queue_name(ByteView client_id, std::uint8_t qos) {
    return mqtt_queue_name(kSessionQueuePrefix, client_id, qos == 0 ? "qos0" : "qos1");
}

Bytes shared_queue_name(ByteView group, ByteView filter) {
    return mqtt_queue_name(
        kSessionQueuePrefix, fmt::format("{}/{}", group, filter), kSharedQueueSuffix);
}

}  // namespace lvt::broker::mqtt
