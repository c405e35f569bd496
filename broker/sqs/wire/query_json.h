// Answers of the query protocol in JSON, for clients that send "Accept: application/json".
#pragma once

#include "broker/sqs/wire/api_error.h"

#include <boost/json/object.hpp>

#include <string>

namespace lvt::sqs {

/// `name` is the action's, and `fields` is its answer in the JSON protocol.
[[nodiscard]] std::string query_json_answer(
    ByteView name, const boost::json::object& fields, ByteView request_id);
[[nodiscard]] std::string query_json_error(const ApiError& error, ByteView request_id);

}  // namespace lvt::sqs
