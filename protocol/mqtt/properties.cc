#include "protocol/mqtt/properties.h"

#include "protocol/base/byte_writer.h"
#include "protocol/mqtt/topic.h"

#include <algorithm>

namespace lvt::mqtt {
namespace {

enum class ValueType : std::uint8_t { boolean, u16, u32, varint, text, binary, pair };

constexpr unsigned in(PacketType packet) { return 1U << static_cast<unsigned>(packet); }

struct PropertyRule {
    PropertyId id;
    ValueType type;
    /// A client may send the property in these packets.
    unsigned packets;
    bool rejects_zero = false;
};

constexpr unsigned kInConnect = in(PacketType::connect);
constexpr unsigned kInMessage = in(PacketType::publish) | in(PacketType::will);
constexpr unsigned kWithReason = in(PacketType::puback) | in(PacketType::pubrec) |
                                 in(PacketType::pubrel) | in(PacketType::pubcomp) |
                                 in(PacketType::disconnect);

constexpr PropertyRule kPropertyRules[] = {
    {PropertyId::user_property, ValueType::pair, ~0U},
    {PropertyId::payload_format, ValueType::boolean, kInMessage},
    {PropertyId::message_expiry, ValueType::u32, kInMessage},
    {PropertyId::content_type, ValueType::text, kInMessage},
    {PropertyId::response_topic, ValueType::text, kInMessage},
    {PropertyId::correlation_data, ValueType::binary, kInMessage},
    {PropertyId::topic_alias, ValueType::u16, in(PacketType::publish)},
    {PropertyId::subscription_id, ValueType::varint, in(PacketType::subscribe), true},
    {PropertyId::session_expiry, ValueType::u32, kInConnect | in(PacketType::disconnect)},
    {PropertyId::assigned_client_id, ValueType::text, 0},
    {PropertyId::authentication_method, ValueType::text, kInConnect},
    {PropertyId::authentication_data, ValueType::binary, kInConnect},
    {PropertyId::request_problem_information, ValueType::boolean, kInConnect},
    {PropertyId::will_delay, ValueType::u32, in(PacketType::will)},
    {PropertyId::request_response_information, ValueType::boolean, kInConnect},
    {PropertyId::server_reference, ValueType::text, in(PacketType::disconnect)},
    {PropertyId::reason_string, ValueType::text, kWithReason},
    {PropertyId::receive_maximum, ValueType::u16, kInConnect, true},
    {PropertyId::topic_alias_maximum, ValueType::u16, kInConnect},
    {PropertyId::maximum_packet_size, ValueType::u32, kInConnect, true},
};

const PropertyRule* rule_of(PropertyId id) {
    const auto* const rule = std::ranges::find(kPropertyRules, id, &PropertyRule::id);
    return rule == std::end(kPropertyRules) ? nullptr : rule;
}

}  // namespace

Property Properties::next(PacketReader& reader) {
    Property out{static_cast<PropertyId>(reader.u8())};
    const PropertyRule* const rule = rule_of(out.id);
    reader.require(rule != nullptr, Reason::malformed_packet, "a property is unknown");
    if (!rule) return {};
    switch (rule->type) {
        case ValueType::boolean:
            out.number = reader.u8();
            break;
        case ValueType::u16:
            out.number = reader.u16();
            break;
        case ValueType::u32:
            out.number = reader.u32();
            break;
        case ValueType::varint:
            out.number = reader.varint();
            break;
        case ValueType::binary:
            out.text = reader.binary();
            break;
        case ValueType::pair:
            out.name = reader.text();
            [[fallthrough]];
        case ValueType::text:
            out.text = reader.text();
            break;
    }
    return out;
}

std::optional<Failure> Properties::check(PacketType packet) const {
    if (bytes_.empty()) return std::nullopt;
    PacketReader reader(bytes_);
    for (std::uint64_t seen = 0; !reader.at_end();) {
        const Property one = next(reader);
        const PropertyRule& rule = *rule_of(one.id);
        const std::uint64_t bit = std::uint64_t{1} << static_cast<unsigned>(one.id);
        const bool is_valid = (rule.packets & in(packet)) != 0 &&
                              (rule.type == ValueType::pair || !(seen & bit)) &&
                              (rule.type != ValueType::boolean || one.number <= 1) &&
                              (!rule.rejects_zero || one.number > 0) &&
                              (one.id != PropertyId::response_topic || is_topic_name(one.text));
        reader.require(is_valid, Reason::protocol_error, "");
        seen |= bit;
    }
    return reader.finish();
}

Properties Properties::read(PacketReader& reader, PacketType packet) {
    const Properties out(reader.view(reader.varint()));
    const std::optional<Failure> failure = out.check(packet);
    if (!failure) return out;
    reader.require(
        false, failure->reason, "a property is malformed, repeated, out of range or out of place");
    return {};
}

std::optional<Properties> Properties::of(ByteView bytes, PacketType packet) {
    const Properties out(bytes);
    if (out.check(packet)) return std::nullopt;
    return out;
}

std::optional<Property> Properties::find(PropertyId id) const {
    for (PacketReader reader(bytes_); !reader.at_end();)
        if (const Property one = next(reader); one.id == id) return one;
    return std::nullopt;
}

std::optional<std::uint32_t> Properties::number(PropertyId id) const {
    const std::optional<Property> found = find(id);
    return found ? std::optional(found->number) : std::nullopt;
}

std::optional<ByteView> Properties::text(PropertyId id) const {
    const std::optional<Property> found = find(id);
    return found ? std::optional(found->text) : std::nullopt;
}

void append_property(Bytes& out, const Property& property) {
    ByteWriter writer(out);
    writer.u8(static_cast<std::uint8_t>(property.id));
    switch (rule_of(property.id)->type) {
        case ValueType::boolean:
            return writer.u8(static_cast<std::uint8_t>(property.number));
        case ValueType::u16:
            return writer.u16(static_cast<std::uint16_t>(property.number));
        case ValueType::u32:
            return writer.u32(property.number);
        case ValueType::varint:
            return append_varint(out, property.number);
        case ValueType::pair:
            append_binary(out, property.name);
            [[fallthrough]];
        case ValueType::text:
        case ValueType::binary:
            return append_binary(out, property.text);
    }
}

}  // namespace lvt::mqtt
