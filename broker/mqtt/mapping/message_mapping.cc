#include "broker/mqtt/mapping/message_mapping.h"

#include "broker/core/api/tables.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/mapping/names.h"
#include "protocol/amqp/properties.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <set>

namespace lvt::broker::mqtt {
namespace {

constexpr ShortView kCorrelationHeader = "x-correlation-id";
constexpr ShortView kResponseTopicHeader = "x-reply-to-topic";
constexpr ShortView kOriginHeader = "x-mqtt-origin";
/// It has the properties in MQTT's wire form, if their AMQP form has lost something.
constexpr ShortView kOriginalHeader = "x-mqtt-properties";

bool is_mapped_header(ByteView name) {
    return name.starts_with("x-mqtt-") || name == ByteView(kCorrelationHeader) ||
           name == ByteView(kResponseTopicHeader);
}

bool is_mqtt_string(ByteView text) { return text.size() <= UINT16_MAX && is_valid_text(text); }

/// Returns true if the properties have nothing but a delivery mode.
bool has_plain_properties(const Message& message) {
    return (amqp::Properties(message.properties()).flags() & ~amqp::property::kDeliveryMode) == 0;
}

struct AmqpForm {
    amqp::PropertiesBuilder properties;
    amqp::Table headers;
    std::set<ByteView> names;

    /// Returns false if the property cannot be restored from its AMQP form.
    bool add(const Property& one, const MqttConfig& config) {
        const std::optional<ShortView> text = ShortView::of(one.text);
        switch (one.id) {
            case PropertyId::content_type:
                if (text) properties.set_text(amqp::property::kContentType, *text);
                return text.has_value();
            case PropertyId::correlation_data:
                if (text && is_valid_text(*text))
                    properties.set_text(amqp::property::kCorrelationId, *text);
                else
                    headers.add_value(kCorrelationHeader, {'x', one.text});
                return true;
            case PropertyId::response_topic: {
                const std::optional<ShortText> key = ShortText::exact_key_of(one.text, config);
                if (key) headers.add_string(kResponseTopicHeader, key->view());
                return key && ShortText::topic_of(key->view(), config).view() == one.text;
            }
            case PropertyId::user_property: {
                const std::optional<ShortView> name = ShortView::of(one.name);
                // The core expects arrays of routing keys in CC and BCC.
                const bool fits = name && !is_mapped_header(one.name) && one.name != "CC" &&
                                  one.name != "BCC" && names.insert(one.name).second;
                if (fits) headers.add_string(*name, one.text);
                return fits;
            }
            default:
                return false;
        }
    }
};

std::optional<Bytes> user_property_text(const amqp::FieldValue& value) {
    if (value.tag == 'S') return Bytes(value.raw);
    if (const auto number = value.integer()) return fmt::to_string(*number);
    if (const auto flag = value.boolean()) return fmt::to_string(*flag);
    ByteReader in(value.raw);
    if (value.tag == 'T') return fmt::to_string(in.u64());
    if (value.tag == 'f') return fmt::to_string(std::bit_cast<float>(in.u32()));
    if (value.tag == 'd') return fmt::to_string(std::bit_cast<double>(in.u64()));
    return std::nullopt;
}

std::optional<ByteView> string_header(const amqp::TableView& headers, ByteView name) {
    const std::optional<amqp::FieldValue> value = headers.find(name);
    return value ? value->string() : std::nullopt;
}

/// Returns false for a property that concerns only one packet, or that changes with time.
bool is_forwarded(const Property& one) {
    return one.id != PropertyId::topic_alias && one.id != PropertyId::will_delay &&
           one.id != PropertyId::message_expiry;
}

void append_translated(
    Bytes& out, const amqp::Properties& all, const amqp::TableView& headers,
    const MqttConfig& config) {
    if (const auto type = all.content_type(); type && is_valid_text(*type))
        append_property(out, {PropertyId::content_type, 0, *type});
    auto correlation = all.correlation_id();
    if (!correlation) correlation = string_header(headers, kCorrelationHeader);
    if (correlation && correlation->size() <= UINT16_MAX)
        append_property(out, {PropertyId::correlation_data, 0, *correlation});
    if (const auto key = ShortView::of(string_header(headers, kResponseTopicHeader).value_or(""))) {
        const ShortText topic = ShortText::topic_of(*key, config);
        if (is_topic_name(topic.view()) && is_valid_text(topic.view()))
            append_property(out, {PropertyId::response_topic, 0, topic.view()});
    }
    for (const auto& [name, value] : headers) {
        if (is_mapped_header(name) || !is_valid_text(name)) continue;
        if (const auto text = user_property_text(value); text && is_mqtt_string(*text))
            append_property(out, {PropertyId::user_property, 0, *text, name});
    }
}

std::optional<std::uint64_t> expiration_ms_of(const PublishPacket& packet) {
    const auto seconds = packet.properties.number(PropertyId::message_expiry);
    if (!seconds) return std::nullopt;
    return std::uint64_t{std::min(*seconds, kExpirySecondsMax)} * 1000;
}

Bytes amqp_properties_of(
    const PublishPacket& packet, const MappingOptions& options, const MqttConfig& config,
    Milliseconds now) {
    const std::uint8_t mode = packet.qos == 0 ? 1 : amqp::kPersistent;
    const bool has_dots = packet.topic.contains('.');
    if (packet.properties.bytes().empty() && !packet.retain && options.unique_id == 0 &&
        !has_dots && options.origin.empty())
        return {amqp::property::kDeliveryMode >> 8, 0, static_cast<char>(mode)};
    AmqpForm form;
    form.properties.set_delivery_mode(mode);
    if (options.is_retained_will) form.properties.set_text(amqp::property::kType, kEndedWillType);
    Bytes original;
    bool keeps_original = false;
    packet.properties.for_each([&](const Property& one) {
        if (!is_forwarded(one)) return;
        append_property(original, one);
        if (!form.add(one, config)) keeps_original = true;
    });
    if (const auto expiration = expiration_ms_of(packet)) {
        const Bytes text = fmt::to_string(*expiration);
        form.properties.set_text(amqp::property::kExpiration, ShortView::asserted(text));
        form.properties.set_timestamp(static_cast<std::uint64_t>(now.count() / 1000));
    }
    amqp::Table& headers = form.headers;
    if (packet.retain) headers.add_bool(kRetainHeader, true);
    if (options.unique_id != 0)
        headers.add_long(kUniqueIdHeader, static_cast<std::int64_t>(options.unique_id));
    if (!options.origin.empty()) headers.add_string(kOriginHeader, options.origin);
    if (has_dots) headers.add_string(kDottedTopicHeader, packet.topic);
    if (keeps_original) headers.add_value(kOriginalHeader, {'x', original});
    if (!headers.empty()) form.properties.set_headers(headers);
    return form.properties.build();
}

}  // namespace

MessagePtr message_of(
    MessagePool& pool, const PublishPacket& packet, ShortView exchange, ShortView key,
    const MappingOptions& options, const MqttConfig& config, Milliseconds now) {
    const Bytes properties = amqp_properties_of(packet, options, config, now);
    MessageParts parts{exchange, key, properties, packet.payload.size(), 0, packet.qos > 0};
    if (!packet.properties.bytes().empty()) parts.expiration_ms = expiration_ms_of(packet);
    return MessageBuilder::build(pool, parts, packet.payload);
}

MessageTraits traits_of(const Message& message) {
    const ByteView bytes = message.properties();
    MessageTraits out;
    if (has_plain_properties(message)) {
        out.qos = bytes.size() > 2 && bytes[2] == amqp::kPersistent ? 1 : 0;
        return out;
    }
    const amqp::Properties all(bytes);
    out.qos = all.delivery_mode() == amqp::kPersistent ? 1 : 0;
    for (const auto& [name, value] : amqp::TableView(all.headers().value_or(""))) {
        if (name == ByteView(kRetainHeader)) out.retain = value.boolean().value_or(false);
        if (name == ByteView(kDottedTopicHeader)) out.dotted_topic = value.string().value_or("");
        if (name == ByteView(kOriginHeader)) out.origin = value.string().value_or("");
        if (name == ByteView(kUniqueIdHeader))
            out.unique_id = static_cast<std::uint64_t>(value.integer().value_or(0));
    }
    if (out.unique_id != 0) out.qos = 2;
    return out;
}

ByteView published_topic(
    const Message& message, const MessageTraits& traits, const MqttConfig& config) {
    if (traits.dotted_topic.empty()) return {};
    const std::optional<ShortText> key = ShortText::key_of(traits.dotted_topic, config);
    const bool is_its_key = key && ByteView(key->view()) == ByteView(message.routing_key());
    return is_its_key ? traits.dotted_topic : ByteView();
}

bool has_original_properties(const Message& message) {
    const auto headers = amqp::Properties(message.properties()).headers();
    return amqp::TableView(headers.value_or("")).find(kOriginalHeader).has_value();
}

void append_mqtt_properties(
    Bytes& out, const Message& message, const MqttConfig& config, Milliseconds now) {
    if (has_plain_properties(message)) return;
    const amqp::Properties all(message.properties());
    if (const auto expiration = message.expiration_ms()) {
        const std::uint64_t seconds = (*expiration + 999) / 1000;
        const auto now_s = static_cast<std::uint64_t>(now.count() / 1000);
        // A delivery from another node lacks the time of its publish. An AMQP client's timestamp
        // may mean anything, so it counts only if it fits the message's life.
        const std::uint64_t stamp_s = all.timestamp().value_or(now_s);
        std::uint64_t since_s = message.published_at_ms() / 1000;
        if (since_s == 0) since_s = stamp_s + seconds >= now_s ? stamp_s : now_s;
        const std::uint64_t age = now_s - std::min(now_s, since_s);
        // The core decides when a message has expired, so this one has some time left.
        const auto left = static_cast<std::uint32_t>(age < seconds ? seconds - age : 1);
        append_property(out, {PropertyId::message_expiry, left});
    }
    const amqp::TableView headers(all.headers().value_or(""));
    const std::optional<ByteView> bytes = string_header(headers, kOriginalHeader);
    // An AMQP client can put anything into this header.
    const auto original = bytes ? Properties::of(*bytes, PacketType::publish) : std::nullopt;
    if (!original) return append_translated(out, all, headers, config);
    original->for_each([&](const Property& one) {
        if (is_forwarded(one)) append_property(out, one);
    });
}

}  // namespace lvt::broker::mqtt
