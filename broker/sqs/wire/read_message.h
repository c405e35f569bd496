// Reads one message of SendMessage or SendMessageBatch from its fields.
#pragma once

#include "broker/sqs/wire/action.h"

#include <boost/json/object.hpp>

namespace lvt::sqs {

/// Returns whether the text has only characters that SQS accepts, which are those of XML.
[[nodiscard]] bool is_message_text(ByteView text);
/// Writes each byte that is no part of such a character as %XX.
[[nodiscard]] Bytes as_message_text(Bytes text);

/// Checks the ID of a group, a deduplication or an attempt. It may have at most 128 characters, and
/// no spaces or control characters.
[[nodiscard]] std::optional<ApiError> fault_of_name(ByteView value, const char* parameter);
/// Returns the error for a parameter that only the other type of queue supports.
[[nodiscard]] ApiError not_of_this_kind(ByteView value, const char* parameter);

/// The name `queue` is needed because FIFO and standard queues have different rules.
[[nodiscard]] ApiResult<SendEntry> read_message(const boost::json::object& fields, ByteView queue);
[[nodiscard]] ApiError missing_group_id();

}  // namespace lvt::sqs
