// JSON as people keep it in files: with a byte order mark, comments, and commas behind the last element.
#pragma once

#include "protocol/base/result.h"

#include <boost/json/value.hpp>

#include <string_view>

namespace lvt::broker {

/// An empty file is an empty object, as in RabbitMQ. invalid: where and why it is no JSON ("not JSON: line 3, column 7: ...").
[[nodiscard]] Result<boost::json::value> parse_json_file(
    std::string_view text, boost::json::storage_ptr storage = {});

}  // namespace lvt::broker
