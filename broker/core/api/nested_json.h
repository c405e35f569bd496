// Reads JSON that the broker has written and that may contain a client's tables.
#pragma once

#include "protocol/amqp/table.h"

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>

#include <algorithm>
#include <cmath>
#include <string_view>

namespace lvt::broker {

/// Requests may nest twice as deeply as tables, and so does the form in which `leveret ctl` lists
/// a table. The other levels are for the reply around such a value.
inline constexpr std::size_t kJsonDepthMax = 2 * amqp::kNestingMax + 16;

/// Returns null if the text is not JSON. Boost's default limit of 32 levels would let one deeply
/// nested argument make a whole listing or a stored parameter unreadable.
[[nodiscard]] inline boost::json::value parse_nested_json(std::string_view text) {
    boost::system::error_code error;
    boost::json::parse_options options;
    options.max_depth = kJsonDepthMax;
    return boost::json::parse(text, error, {}, options);
}

/// Boost reads a number such as 1e999 as infinity, and then writes text that is not JSON.
[[nodiscard]] inline bool has_infinite_number(const boost::json::value& value) {
    if (const boost::json::array* const array = value.if_array())
        return std::ranges::any_of(*array, has_infinite_number);
    if (const boost::json::object* const object = value.if_object()) {
        return std::ranges::any_of(
            *object, [](const auto& entry) { return has_infinite_number(entry.value()); });
    }
    return value.is_double() && std::isinf(value.get_double());
}

}  // namespace lvt::broker
