#include "broker/client/values.h"

#include "broker/core/message/expiration.h"
#include "broker/core/topology/queue_arguments.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/edit_distance.h"
#include "protocol/base/random.h"
#include "protocol/base/utf8.h"

#include <fmt/format.h>

#include <algorithm>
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
    std::string leveret::Properties::* field;
    std::optional<ByteView> (amqp::Properties::*read)() const;
};

using Public = leveret::Properties;
using Wire = amqp::Properties;
namespace flag = amqp::property;

constexpr std::array<TextProperty, 8> kTextProperties{{
    {flag::kContentType, "content_type", &Public::content_type, &Wire::content_type},
    {flag::kContentEncoding,
     "content_encoding",
     &Public::content_encoding,
     &Wire::content_encoding},
    {flag::kCorrelationId, "correlation_id", &Public::correlation_id, &Wire::correlation_id},
    {flag::kReplyTo, "reply_to", &Public::reply_to, &Wire::reply_to},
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
    if (!properties.expiration.empty()) {
        const auto text = ShortView::of(properties.expiration);
        if (!text || std::holds_alternative<Bytes>(broker::parse_expiration(properties.expiration)))
            return invalid("the expiration must be a number of milliseconds, up to ten years");
        builder.set_text(flag::kExpiration, *text);
    }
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
    out.expiration = Bytes(wire.expiration().value_or(""));
    out.headers = decode_table(wire.headers().value_or(""), 0);
    out.persistent = wire.delivery_mode() == amqp::kPersistent;
    out.priority = wire.priority();
    if (const auto seconds = wire.timestamp()) out.timestamp = leveret::Timestamp{*seconds};
    return out;
}

leveret::Message decode(const broker::Message& message) {
    return {
        ByteView(message.exchange()),
        ByteView(message.routing_key()),
        message.body(),
        decode_properties(message.properties())};
}

std::string generated_name(std::string_view kind) {
    return fmt::format("leveret.{}-{}", kind, SystemRandom().name());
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

namespace {

/// A name that is further from every known one may belong to a plugin, or to the program itself.
constexpr std::size_t kMisspeltEditsMax = 2;

Result<void> check_spelling(std::string_view name) {
    const auto distance = [name](const broker::QueueArgument& known) {
        return known.name.starts_with("x-") ? edits_between(name, known.name) : SIZE_MAX;
    };
    const auto nearest = std::ranges::min_element(broker::queue_arguments(), {}, distance);
    if (nearest->name == name || distance(*nearest) > kMisspeltEditsMax) return {};
    return invalid(fmt::format("unknown argument '{}'; did you mean '{}'?", name, nearest->name));
}

Result<void> check_typed(std::string_view queue, const leveret::QueueOptions& options) {
    if (options.max_attempts == 0u) return invalid("max_attempts must be at least 1");
    if (options.max_attempts && options.dead_letter_queue.empty() &&
        !options.arguments.contains("x-dead-letter-exchange"))
        return invalid("max_attempts needs dead_letter_queue, or failed messages would be lost");
    if (options.dead_letter_queue == queue)
        return invalid("a queue cannot be its own dead_letter_queue");
    const auto [min, max] = options.backoff;
    if (min.count() < 0 || (max.count() != 0 && (min.count() == 0 || max < min)))
        return invalid("the back-off needs a positive minimum, and a maximum that is not below it");
    return {};
}

}  // namespace

Result<leveret::Table> arguments_of(std::string_view queue, const leveret::QueueOptions& options) {
    if (const Result<void> valid = check_typed(queue, options); !valid) return valid.error();
    leveret::Table typed;
    // The program's own arguments may replace these.
    leveret::Table defaults;
    if (!options.type.empty()) typed["x-queue-type"] = options.type;
    if (options.max_attempts) typed["x-delivery-limit"] = *options.max_attempts - 1;
    if (options.message_ttl) typed["x-message-ttl"] = *options.message_ttl;
    if (options.max_length) {
        typed["x-max-length"] = std::min<std::uint64_t>(*options.max_length, INT64_MAX);
        defaults["x-overflow"] = "reject-publish";
    }
    if (options.backoff.min.count() != 0) {
        typed["x-delayed-retry-min"] = options.backoff.min;
        if (options.backoff.max.count() != 0) typed["x-delayed-retry-max"] = options.backoff.max;
        typed["x-delayed-retry-type"] = "all";
        defaults["x-delayed-retry-backoff"] = "exponential";
    }
    if (!options.dead_letter_queue.empty()) {
        typed["x-dead-letter-exchange"] = "";
        typed["x-dead-letter-routing-key"] = options.dead_letter_queue;
        // RabbitMQ keeps a dead letter until it has arrived only with both of these.
        if (options.type == "quorum")
            defaults.insert(
                {{"x-dead-letter-strategy", "at-least-once"}, {"x-overflow", "reject-publish"}});
    }
    for (const auto& [name, value] : options.arguments) {
        if (const Result<void> known = check_spelling(name); !known) return known.error();
        if (typed.try_emplace(name, value).first->second != value)
            return invalid(fmt::format("the argument '{}' contradicts an option", name));
    }
    typed.merge(defaults);
    return typed;
}

}  // namespace lvt::api
