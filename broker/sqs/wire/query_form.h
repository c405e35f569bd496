// Converts a form of the query protocol to the JSON protocol, so that one reader handles both:
//
//   AttributeName.1=All                                 "AttributeNames": ["All"]
//   Attribute.1.Name=DelaySeconds&Attribute.1.Value=5   "Attributes": {"DelaySeconds": "5"}
//   SendMessageBatchRequestEntry.1.Id=a&...             "Entries": [{"Id": "a", ...}]
#pragma once

#include "broker/sqs/wire/api_error.h"

#include <boost/json/object.hpp>

namespace lvt::sqs {

/// `form` is NAME=VALUE&..., still encoded. Fails with malformed_request if it has more fields than
/// any action needs.
[[nodiscard]] ApiResult<boost::json::object> object_of_form(ByteView form);

}  // namespace lvt::sqs
