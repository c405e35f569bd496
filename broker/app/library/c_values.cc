#include "broker/app/library/c_values.h"

#include <cstdint>
#include <stdexcept>
#include <utility>

namespace lvt::c_client {
namespace {

/// A list that contains itself ends at this depth, before it exhausts the stack.
constexpr int kFieldDepthMax = 128;

leveret::Value nested_value(const leveret_field& field, int depth);

leveret::Table nested_table(const leveret_field* fields, int depth) {
    leveret::Table table;
    for (; fields != nullptr && fields->type != LEVERET_END; ++fields) {
        if (fields->name == nullptr) throw std::invalid_argument("a field of a table has no name");
        table.emplace(fields->name, nested_value(*fields, depth));
    }
    if (fields != nullptr && fields->name != nullptr)
        throw std::invalid_argument(std::string("the field '") + fields->name + "' has no type");
    return table;
}

leveret::Array nested_array(const leveret_field* fields, int depth) {
    leveret::Array array;
    for (; fields != nullptr && fields->type != LEVERET_END; ++fields)
        array.push_back(nested_value(*fields, depth));
    return array;
}

std::string copied_bytes(const void* data, std::size_t size) {
    if (size == 0) return {};
    if (data == nullptr) throw std::invalid_argument("a body or a string has a size, but is NULL");
    return {static_cast<const char*>(data), size};
}

leveret::Value nested_value(const leveret_field& field, int depth) {
    if (depth == kFieldDepthMax) throw std::invalid_argument("the fields are nested too deeply");
    switch (field.type) {
        case LEVERET_VOID:
            return {};
        case LEVERET_BOOLEAN:
            return field.integer != 0;
        case LEVERET_INTEGER:
            return field.integer;
        case LEVERET_REAL:
            return field.real;
        case LEVERET_STRING:
            if (field.size == 0) return or_empty(field.string);
            return copied_bytes(field.string, field.size);
        case LEVERET_TIMESTAMP:
            return leveret::Timestamp{static_cast<std::uint64_t>(field.integer)};
        case LEVERET_DECIMAL:
            if (!std::in_range<std::int32_t>(field.integer))
                throw std::invalid_argument("the digits of a decimal must fit in 32 bits");
            return leveret::Decimal{field.scale, static_cast<std::int32_t>(field.integer)};
        case LEVERET_ARRAY:
            return nested_array(field.fields, depth + 1);
        case LEVERET_TABLE:
            return nested_table(field.fields, depth + 1);
        case LEVERET_END:
            break;
    }
    throw std::invalid_argument("a field has an unknown type");
}

}  // namespace

leveret::Value value_from_c(const leveret_field& field) { return nested_value(field, 0); }

leveret::Table table_from_c(const leveret_field* fields) { return nested_table(fields, 0); }

leveret::Message message_from_c(const leveret_message& message) {
    leveret::Message out;
    out.exchange = or_empty(message.exchange);
    out.routing_key = or_empty(message.routing_key);
    out.body = copied_bytes(message.body, message.size);
    out.mandatory = !message.may_be_unroutable;
    leveret::Properties& properties = out.properties;
    properties.headers = table_from_c(message.headers);
    properties.persistent = !message.transient;
    properties.content_type = or_empty(message.content_type);
    properties.content_encoding = or_empty(message.content_encoding);
    if (message.priority != 0) properties.priority = message.priority;
    properties.correlation_id = or_empty(message.correlation_id);
    properties.reply_to = or_empty(message.reply_to);
    properties.expiration = or_empty(message.expiration);
    properties.message_id = or_empty(message.message_id);
    if (message.timestamp != 0) properties.timestamp = leveret::Timestamp{message.timestamp};
    properties.type = or_empty(message.type);
    properties.user_id = or_empty(message.user_id);
    properties.app_id = or_empty(message.app_id);
    return out;
}

MessageView::MessageView(
    std::string_view exchange, std::string_view routing_key, std::string_view body,
    leveret::Properties properties)
    : exchange_(exchange), routing_key_(routing_key), properties_(std::move(properties)) {
    message_.exchange = exchange_.c_str();
    message_.routing_key = routing_key_.c_str();
    message_.body = or_empty(body.data());
    message_.size = body.size();
    message_.transient = !properties_.persistent;
    if (!properties_.headers.empty()) message_.headers = show(properties_.headers);
    message_.content_type = properties_.content_type.c_str();
    message_.content_encoding = properties_.content_encoding.c_str();
    message_.priority = properties_.priority.value_or(0);
    message_.correlation_id = properties_.correlation_id.c_str();
    message_.reply_to = properties_.reply_to.c_str();
    message_.expiration = properties_.expiration.c_str();
    message_.message_id = properties_.message_id.c_str();
    message_.timestamp = properties_.timestamp.value_or(leveret::Timestamp{}).seconds;
    message_.type = properties_.type.c_str();
    message_.user_id = properties_.user_id.c_str();
    message_.app_id = properties_.app_id.c_str();
}

leveret_field MessageView::show(const char* name, const leveret::Value& value) {
    if (const auto* const flag = value.get_if<bool>())
        return {.name = name, .type = LEVERET_BOOLEAN, .integer = *flag ? 1 : 0};
    if (const auto* const integer = value.get_if<std::int64_t>())
        return {.name = name, .type = LEVERET_INTEGER, .integer = *integer};
    if (const auto* const real = value.get_if<double>())
        return {.name = name, .type = LEVERET_REAL, .real = *real};
    if (const auto* const text = value.get_if<std::string>())
        return {
            .name = name, .type = LEVERET_STRING, .string = text->c_str(), .size = text->size()};
    if (const auto* const time = value.get_if<leveret::Timestamp>()) {
        const auto seconds = static_cast<std::int64_t>(time->seconds);
        return {.name = name, .type = LEVERET_TIMESTAMP, .integer = seconds};
    }
    if (const auto* const one = value.get_if<leveret::Decimal>())
        return {.name = name, .type = LEVERET_DECIMAL, .integer = one->digits, .scale = one->scale};
    if (const auto* const array = value.get_if<leveret::Array>())
        return {.name = name, .type = LEVERET_ARRAY, .fields = show(*array)};
    if (const auto* const table = value.get_if<leveret::Table>())
        return {.name = name, .type = LEVERET_TABLE, .fields = show(*table)};
    return {.name = name, .type = LEVERET_VOID};
}

const leveret_field* MessageView::show(const leveret::Table& table) {
    std::vector<leveret_field> list;
    list.reserve(table.size() + 1);
    for (const auto& [name, value] : table) list.push_back(show(name.c_str(), value));
    return keep(std::move(list));
}

const leveret_field* MessageView::show(const leveret::Array& array) {
    std::vector<leveret_field> list;
    list.reserve(array.size() + 1);
    for (const leveret::Value& value : array) list.push_back(show("", value));
    return keep(std::move(list));
}

const leveret_field* MessageView::keep(std::vector<leveret_field> list) {
    list.emplace_back();
    return lists_.emplace_front(std::move(list)).data();
}

}  // namespace lvt::c_client
