// Reading JSON of which nothing is certain.
#pragma once

#include "protocol/base/json_fields.h"
#include "protocol/base/parse_number.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/value.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace lvt::discovery {

/// A number, also one that stands in a string.
inline std::optional<std::int64_t> number_of(const boost::json::value& value) {
    if (value.is_int64()) return value.as_int64();
    if (value.is_uint64() && value.as_uint64() <= INT64_MAX)
        return static_cast<std::int64_t>(value.as_uint64());
    return value.is_string() ? parse_number<std::int64_t>(value.as_string()) : std::nullopt;
}

inline std::optional<std::int64_t> number_of(
    const boost::json::value& value, std::string_view name) {
    const boost::json::value* const found = json_field(value, name);
    return found ? number_of(*found) : std::nullopt;
}

}  // namespace lvt::discovery
