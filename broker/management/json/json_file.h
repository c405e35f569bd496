// Parses JSON files that people edit, which may have a byte order mark, comments and trailing
// commas.
#pragma once

#include "protocol/base/result.h"

#include <boost/json/value.hpp>

#include <string_view>

namespace lvt::broker {

/// An empty file is an empty object, as in RabbitMQ. An `invalid` error has the position and the
/// cause: "not JSON: line 3, column 7: ...".
[[nodiscard]] Result<boost::json::value> parse_json_file(
    std::string_view text, boost::json::storage_ptr storage = {});

}  // namespace lvt::broker
