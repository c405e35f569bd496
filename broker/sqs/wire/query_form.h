// The query protocol's form as the JSON protocol would have it, so that both are read alike:
//
//   AttributeName.1=All                                   "AttributeNames": ["All"]
//   Attribute.1.Name=DelaySeconds&Attribute.1.Value=5     "Attributes": {"DelaySeconds": "5"}
//   SendMessageBatchRequestEntry.1.Id=a&...               "Entries": [{"Id": "a", ...}]
#pragma once

#include "broker/sqs/wire/api_error.h"

#include <boost/json/object.hpp>

namespace lvt::sqs {

/// `form`: NAME=VALUE&..., still encoded. malformed_request where it has more fields than any action needs.
[[nodiscard]] ApiResult<boost::json::object> object_of_form(ByteView form);

}  // namespace lvt::sqs
