// Writes responses of the query protocol: the JSON protocol's fields in the XML of version
// 2012-11-05.
#pragma once

#include "broker/sqs/wire/api_error.h"

#include <boost/json/object.hpp>

namespace lvt::sqs {

/// `name` is the action's name.
[[nodiscard]] std::string xml_answer(
    ByteView name, const boost::json::object& fields, ByteView request_id);
[[nodiscard]] std::string xml_error(const ApiError& error, ByteView request_id);

}  // namespace lvt::sqs
