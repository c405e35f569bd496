#include "broker/testkit/request.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::testkit {

namespace json = boost::json;

const json::value* Request::take(std::string_view key) {
    known_.push_back(key);
    const json::value* const value = object_.if_contains(key);
    return value && !value->is_null() ? value : nullptr;
}

std::optional<std::uint64_t> Request::number(std::string_view key, std::uint64_t max) {
    const json::value* const value = take(key);
    if (!value) return std::nullopt;
    boost::system::error_code error;
    const auto number = value->to_number<std::uint64_t>(error);
    if (!error && number <= max) return number;
    reject(fmt::format("'{}' must be a whole number from 0 to {}", key, max));
    return std::nullopt;
}

std::optional<bool> Request::flag(std::string_view key) {
    const json::value* const value = take(key);
    if (value && value->is_bool()) return value->get_bool();
    if (value) reject(fmt::format("'{}' must be true or false", key));
    return std::nullopt;
}

std::optional<Bytes> Request::text(std::string_view key) {
    const json::value* const value = take(key);
    if (value && value->is_string()) return Bytes(value->get_string());
    if (value) reject(fmt::format("'{}' must be a string", key));
    return std::nullopt;
}

std::optional<Bytes> Request::word(std::string_view key, WordList valid) {
    std::optional<Bytes> given = text(key);
    if (!given || std::ranges::count(valid, *given) > 0) return given;
    reject(fmt::format(
        "'{}' must be one of {}, got '{}'; did you mean '{}'?",
        key,
        fmt::join(valid, ", "),
        *given,
        nearest_word(*given, valid)));
    return std::nullopt;
}

const json::object* Request::object(std::string_view key) {
    const json::value* const value = take(key);
    if (value && !value->is_object()) reject(fmt::format("'{}' must be an object", key));
    return value ? value->if_object() : nullptr;
}

std::optional<json::array> Request::list(std::string_view key, json::kind kind) {
    const json::value* const value = take(key);
    if (!value) return std::nullopt;
    json::array values = value->is_array() ? value->get_array() : json::array(1, *value);
    const auto fits = [kind](const json::value& one) {
        return one.kind() == kind || (kind == json::kind::int64 && one.is_uint64());
    };
    if (std::all_of(values.begin(), values.end(), fits)) return values;
    const char* const expected = kind == json::kind::string  ? "a string"
                                 : kind == json::kind::bool_ ? "true or false"
                                                             : "a whole number";
    reject(fmt::format("'{}' must be {}, or a list of such values", key, expected));
    return std::nullopt;
}

Milliseconds Request::timeout() {
    constexpr std::uint64_t day_ms = 86'400'000;
    return Milliseconds(number("timeout_ms", day_ms).value_or(5000));
}

void Request::reject(Bytes reason) {
    if (error_.empty()) error_ = std::move(reason);
}

std::optional<Answer> Request::finish() {
    for (const auto& entry : object_) {
        const std::string_view key = entry.key();
        Bytes problem = known_.empty()
                            ? fmt::format("unknown field '{}'; this call takes none", key)
                            : check_word("key", key, known_);
        if (problem.empty()) continue;
        error_ = std::move(problem);
        break;
    }
    return error();
}

std::optional<Answer> Request::error() const {
    if (error_.empty()) return std::nullopt;
    return Answer::failure(400, "invalid", error_);
}

}  // namespace lvt::testkit
