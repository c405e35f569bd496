// One message of SendMessage or its batch, out of its fields.
#pragma once

#include "broker/sqs/wire/action.h"

#include <boost/json/object.hpp>

namespace lvt::sqs {

/// The characters that SQS takes: those of XML.
[[nodiscard]] bool is_message_text(ByteView text);

/// Of a text by which clients name a group or an attempt: 1 to 128 characters that are neither spaces nor controls.
[[nodiscard]] std::optional<ApiError> fault_of_name(ByteView value, const char* parameter);
/// For what only the other kind of queue knows.
[[nodiscard]] ApiError not_of_this_kind(ByteView value, const char* parameter);

/// `queue`: what is asked of a message depends on its kind.
[[nodiscard]] ApiResult<SendEntry> read_message(const boost::json::object& fields, ByteView queue);
[[nodiscard]] ApiError missing_group_id();

}  // namespace lvt::sqs
