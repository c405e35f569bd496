#include "broker/testkit/request.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::testkit {

namespace json = boost::json;

const json::value* Request::find(std::string_view key) {
    known_.push_back(key);
    const json::value* const value = object_.if_contains(key);
    return value && !value->is_null() ? value : nullptr;
}

void Request::on_wrong(std::string_view key, json::kind expected, std::uint64_t max) {
    const std::string words =
        expected == json::kind::uint64   ? fmt::format("a whole number from 0 to {}", max)
        : expected == json::kind::bool_  ? "true or false"
        : expected == json::kind::string ? "a string"
                                         : fmt::format("an {}", json::to_string(expected).data());
    reject(fmt::format("'{}' must be {}", key, words));
}

std::optional<Bytes> Request::word(std::string_view key, WordList valid) {
    std::optional<Bytes> given = text(key);
    if (!given || std::ranges::count(valid, *given) > 0) return given;
    reject(
        fmt::format(
            "'{}' must be one of {}, got '{}'; did you mean '{}'?",
            key,
            fmt::join(valid, ", "),
            *given,
            nearest_word(*given, valid)));
    return std::nullopt;
}

std::optional<json::array> Request::list(std::string_view key, json::kind kind) {
    const json::value* const value = find(key);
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

Milliseconds Request::timeout(Milliseconds fallback) {
    constexpr std::uint64_t day_ms = 86'400'000;
    return Milliseconds(number("timeout_ms", day_ms).value_or(fallback.count()));
}

void Request::refuse_null(std::string_view keys) {
    for (const std::string_view key : words_of(keys)) {
        const json::value* const value = object_.if_contains(key);
        if (value && value->is_null())
            reject(fmt::format("'{}' has no value; leave it out to match everything", key));
    }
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
