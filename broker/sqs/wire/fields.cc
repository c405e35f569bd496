#include "broker/sqs/wire/fields.h"

#include "protocol/base/parse_number.h"
#include "protocol/base/utf8.h"

#include <boost/json/array.hpp>
#include <boost/json/value.hpp>
#include <fmt/format.h>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

std::optional<std::int64_t> number_of(const json::value& value) {
    if (const auto* const number = value.if_int64()) return *number;
    const auto* const text = value.if_string();
    return text ? parse_number<std::int64_t>(*text) : std::nullopt;
}

}  // namespace

const json::value* Fields::find(ByteView name) {
    // Requests have few fields, so a comparison of sizes beats the call into the library.
    for (const json::key_value_pair& field : object_)
        if (ByteView(field.key()) == name)
            return field.value().is_null() ? nullptr : &field.value();
    return nullptr;
}

void Fields::note(ErrorCode code, std::string message) {
    if (!fault_) fault_ = ApiError{code, std::move(message)};
}

void Fields::on_wrong(ByteView name, json::kind /*expected*/, std::uint64_t /*max*/) {
    note(ErrorCode::malformed_request, fmt::format("{} is of a wrong type.", name));
}

Bytes Fields::required_text(ByteView name) {
    Bytes out = text(name);
    if (out.empty())
        note(
            ErrorCode::missing_parameter,
            fmt::format("The request must contain the parameter {}.", name));
    return out;
}

std::optional<std::int64_t> Fields::number(ByteView name) {
    const json::value* const value = find(name);
    if (!value) return std::nullopt;
    const auto number = number_of(*value);
    if (!number) on_wrong(name, json::kind::int64, 0);
    return number;
}

std::optional<std::int64_t> Fields::number(ByteView name, std::int64_t from, std::int64_t to) {
    const auto found = number(name);
    if (found && (*found < from || *found > to))
        note(
            ErrorCode::invalid_parameter_value,
            fmt::format(
                "Value {} for parameter {} is invalid. Reason: Must be between {} and {}, if "
                "provided.",
                *found,
                name,
                from,
                to));
    return found;
}

std::vector<Bytes> Fields::texts(ByteView name) {
    std::vector<Bytes> out;
    const json::array* const values = array(name);
    if (!values) return out;
    for (const json::value& value : *values) {
        if (const auto* const text = value.if_string())
            out.emplace_back(*text);
        else
            on_wrong(name, json::kind::string, 0);
    }
    return out;
}

Texts Fields::text_map(ByteView name) {
    Texts out;
    const json::object* const values = object(name);
    if (!values) return out;
    for (const auto& [key, value] : *values) {
        if (const auto* const text = value.if_string())
            out[Bytes(key)] = Bytes(*text);
        else
            on_wrong(name, json::kind::string, 0);
    }
    // Tags and attributes are stored as JSON, and a form can carry any bytes.
    for (const auto& [key, value] : out) {
        if (is_unicode(key) && is_unicode(value)) continue;
        note(ErrorCode::invalid_parameter_value, fmt::format("{} must be valid UTF-8.", name));
    }
    return out;
}

}  // namespace lvt::sqs
