#include "broker/client/values.h"

#include "broker/core/message/expiration.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/utf8.h"

#include <fmt/format.h>

#include <array>
#include <bit>

namespace lvt::api {

namespace {

using leveret::Value;

/// Deeper values are neither sent nor decoded, so that the recursion fits a small stack.
constexpr int kValueDepthMax = 100;

/// With this much, a method fits the usual frame of 128 KiB.
constexpr std::size_t kArgumentBytesMax = 127 * 1024;

struct TextProperty {
    std::uint16_t flag;
    const char* name;
    std::string leveret::Properties::*field;
    std::optional<ByteView> (amqp::Properties::*read)() const;
};

using Public = leveret::Properties;
using Wire = amqp::Properties;
namespace flag = amqp::property;

constexpr std::array<TextProperty, 9> kTextProperties{{
    {flag::kContentType, "content_type", &Public::content_type, &Wire::content_type},
    {flag::kContentEncoding,
     "content_encoding",
     &Public::content_encoding,
     &Wire::content_encoding},
    {flag::kCorrelationId, "correlation_id", &Public::correlation_id, &Wire::correlation_id},
    {flag::kReplyTo, "reply_to", &Public::reply_to, &Wire::reply_to},
    {flag::kExpiration, "expiration", &Public::expiration, &Wire::expiration},
    {flag::kMessageId, "message_id", &Public::message_id, &Wire::message_id},
    {flag::kType, "type", &Public::type, &Wire::type},
    {flag::kUserId, "user_id", &Public::user_id, &Wire::user_id},
    {flag::kAppId, "app_id", &Public::app_id, &Wire::app_id},
}};

Error too_long(std::string_view what) {
    return invalid(fmt::format("the {} has more than 255 bytes", what));
}

template <class Number>
Bytes big_endian(Number number) {
    Bytes out(sizeof number, '\0');
    store_big_endian(out.data(), number);
    return out;
}

/// This is a FieldValue that owns its bytes.
struct Field {
    char tag = 'V';
    Bytes raw = {};
};

Result<amqp::Table> encode_table(const leveret::Table& table, int depth);

Result<Field> encode_value(const Value& value, int depth) {
    if (depth > kValueDepthMax) return invalid("tables and arrays are nested too deeply");
    if (const auto* const one = value.get_if<bool>()) return Field{'t', Bytes(1, *one ? 1 : 0)};
    if (const auto* const one = value.get_if<std::int64_t>())
        return Field{'l', big_endian(static_cast<std::uint64_t>(*one))};
    if (const auto* const one = value.get_if<double>())
        return Field{'d', big_endian(std::bit_cast<std::uint64_t>(*one))};
    if (const auto* const one = value.get_if<std::string>()) return Field{'S', *one};
    if (const auto* const one = value.get_if<leveret::Timestamp>())
        return Field{'T', big_endian(one->seconds)};
    if (const auto* const one = value.get_if<leveret::Decimal>())
        return Field{
            'D', big_endian(one->scale) + big_endian(static_cast<std::uint32_t>(one->digits))};
    if (const auto* const one = value.get_if<leveret::Table>()) {
        Result<amqp::Table> table = encode_table(*one, depth + 1);
        if (!table) return table.error();
        return Field{'F', Bytes(table->bytes())};
    }
    const auto* const array = value.get_if<leveret::Array>();
    if (!array) return Field{};
    Field out{'A'};
    for (const Value& element : *array) {
        Result<Field> field = encode_value(element, depth + 1);
        if (!field) return field;
        amqp::append_value(out.raw, {field->tag, field->raw});
    }
    return out;
}

Result<amqp::Table> encode_table(const leveret::Table& table, int depth) {
    amqp::Table out;
    for (const auto& [name, value] : table) {
        const auto key = ShortView::of(name);
        if (!key) return too_long("name of a header or argument");
        Result<Field> field = encode_value(value, depth);
        if (!field) return field.error();
        out.add_value(*key, {field->tag, field->raw});
    }
    return out;
}

leveret::Table decode_table(ByteView bytes, int depth);

Value decode_value(const amqp::FieldValue& field, int depth) {
    if (const auto one = field.boolean()) return *one;
    if (const auto one = field.integer()) return *one;
    if (const auto one = field.string()) return *one;
    const char* const raw = field.raw.data();
    if (field.tag == 'f') return std::bit_cast<float>(load_big_endian<std::uint32_t>(raw));
    if (field.tag == 'd') return std::bit_cast<double>(load_big_endian<std::uint64_t>(raw));
    if (field.tag == 'T') return leveret::Timestamp{load_big_endian<std::uint64_t>(raw)};
    if (field.tag == 'D')
        return leveret::Decimal{
            static_cast<std::uint8_t>(*raw),
            static_cast<std::int32_t>(load_big_endian<std::uint32_t>(raw + 1))};
    if (depth > kValueDepthMax) return {};
    if (const auto one = field.table()) return decode_table(*one, depth + 1);
    const auto elements = field.array();
    if (!elements) return {};
    leveret::Array array;
    amqp::ArrayView(*elements).for_each(
        [&](const amqp::FieldValue& one) { array.push_back(decode_value(one, depth + 1)); });
    return array;
}

leveret::Table decode_table(ByteView bytes, int depth) {
    leveret::Table out;
    for (const auto& [name, field] : amqp::TableView(bytes))
        out.emplace(ByteView(name), decode_value(field, depth));
    return out;
}

Result<Bytes> encode_properties(const leveret::Properties& properties) {
    // Most messages have no other property, and the builder is slow for them.
    if (properties == leveret::Properties{.persistent = properties.persistent})
        return big_endian(flag::kDeliveryMode) + (properties.persistent ? '\2' : '\1');
    amqp::PropertiesBuilder builder;
    builder.set_delivery_mode(properties.persistent ? amqp::kPersistent : 1);
    for (const TextProperty& property : kTextProperties) {
        const auto text = ShortView::of(properties.*property.field);
        if (!text) return too_long(property.name);
        if (!text->empty()) builder.set_text(property.flag, *text);
    }
    if (!properties.expiration.empty() &&
        std::holds_alternative<Bytes>(broker::parse_expiration(properties.expiration)))
        return invalid("the expiration must be a number of milliseconds, up to ten years");
    if (properties.priority) builder.set_priority(*properties.priority);
    if (properties.timestamp) builder.set_timestamp(properties.timestamp->seconds);
    if (properties.headers.empty()) return builder.build();
    for (const char* const name : {"CC", "BCC"}) {
        const auto found = properties.headers.find(name);
        if (found != properties.headers.end() && !found->second.get_if<leveret::Array>())
            return invalid(fmt::format("the header {} must be an array of routing keys", name));
    }
    Result<amqp::Table> headers = encode(properties.headers);
    if (!headers) return headers.error();
    return builder.set_headers(*headers).build();
}

}  // namespace

Result<amqp::Table> encode(const leveret::Table& table) { return encode_table(table, 0); }

Result<Outgoing> encode(leveret::Message&& message) {
    if (!ShortView::of(message.exchange)) return too_long("exchange");
    if (!ShortView::of(message.routing_key)) return too_long("routing key");
    Result<Bytes> properties = encode_properties(message.properties);
    if (!properties) return properties.error();
    Outgoing out;
    out.exchange = std::move(message.exchange);
    out.routing_key = std::move(message.routing_key);
    out.properties = std::move(*properties);
    out.body = std::move(message.body);
    out.mandatory = message.mandatory;
    out.has_bcc = message.properties.headers.contains("BCC");
    return out;
}

Result<void> check_names(amqp::Method& method) {
    if (const char* const field = amqp::long_field(method)) return too_long(field);
    Result<void> result;
    const auto check = [&]<class Type>(const char* name, const Type& field) {
        if constexpr (std::is_same_v<Type, Bytes>)
            if (!is_utf8(field)) result = invalid(fmt::format("the {} is not UTF-8", name));
        if constexpr (std::is_same_v<Type, amqp::Table>)
            if (field.bytes().size() > kArgumentBytesMax)
                result = invalid("the arguments are too large");
    };
    std::visit([&](auto& one) { one.for_each_field(check); }, method);
    return result;
}

leveret::Properties decode_properties(ByteView properties) {
    const amqp::Properties wire(properties);
    leveret::Properties out;
    for (const TextProperty& property : kTextProperties)
        out.*property.field = (wire.*property.read)().value_or("");
    out.headers = decode_table(wire.headers().value_or(""), 0);
    out.persistent = wire.delivery_mode() == amqp::kPersistent;
    out.priority = wire.priority();
    if (const auto seconds = wire.timestamp()) out.timestamp = leveret::Timestamp{*seconds};
    return out;
}

Error error_of_reply(std::uint16_t code, std::string text) {
    switch (static_cast<amqp::ReplyCode>(code)) {
        case amqp::ReplyCode::not_found:
            return {std::move(text), ErrorCode::not_found};
        case amqp::ReplyCode::access_refused:
        case amqp::ReplyCode::resource_locked:
        case amqp::ReplyCode::not_allowed:
            return {std::move(text), ErrorCode::access_refused};
        case amqp::ReplyCode::content_too_large:
        case amqp::ReplyCode::precondition_failed:
        case amqp::ReplyCode::frame_error:
        case amqp::ReplyCode::syntax_error:
        case amqp::ReplyCode::command_invalid:
        case amqp::ReplyCode::not_implemented:
            return invalid(std::move(text));
        default:
            return {std::move(text), ErrorCode::disconnected};
    }
}

}  // namespace lvt::api
