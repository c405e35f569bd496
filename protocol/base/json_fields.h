// Reads fields of JSON that may have any shape. `from` is an object or a value. A field of another
// type counts as absent, and so does every field of a value that is not an object.
#pragma once

#include <boost/json/value.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace lvt {

inline const boost::json::value* json_field(const boost::json::object& from, std::string_view key) {
    return from.if_contains(key);
}

inline const boost::json::value* json_field(const boost::json::value& from, std::string_view key) {
    return from.is_object() ? from.get_object().if_contains(key) : nullptr;
}

std::string string_field(const auto& from, std::string_view key, std::string_view fallback = {}) {
    const boost::json::value* const value = json_field(from, key);
    return std::string(
        value && value->is_string() ? std::string_view(value->get_string()) : fallback);
}

bool is_true_field(const auto& from, std::string_view key) {
    const boost::json::value* const value = json_field(from, key);
    return value && value->is_bool() && value->get_bool();
}

std::uint64_t count_field(const auto& from, std::string_view key, std::uint64_t fallback = 0) {
    const boost::json::value* const value = json_field(from, key);
    boost::system::error_code error;
    const std::uint64_t count = value ? value->to_number<std::uint64_t>(error) : fallback;
    return error ? fallback : count;
}

const boost::json::array& array_field(const auto& from, std::string_view key) {
    static const boost::json::array kNone;
    const boost::json::value* const value = json_field(from, key);
    return value && value->is_array() ? value->get_array() : kNone;
}

}  // namespace lvt
