// ApiError is the reason for rejecting a request, with the names that SQS has for it.
#pragma once

#include "protocol/base/bytes.h"

#include <boost/assert/source_location.hpp>
#include <boost/system/result.hpp>

#include <cstdint>
#include <string>

namespace lvt::sqs {

/// Nodes send each other these values, so new ones are appended.
enum class ErrorCode : std::uint8_t {
    queue_does_not_exist,
    queue_name_exists,
    receipt_handle_is_invalid,
    message_not_inflight,
    over_limit,
    too_many_entries_in_batch_request,
    empty_batch_request,
    batch_entry_ids_not_distinct,
    batch_request_too_long,
    invalid_batch_entry_id,
    invalid_attribute_name,
    invalid_attribute_value,
    invalid_message_contents,
    unsupported_operation,
    resource_not_found,
    missing_parameter,
    invalid_parameter_value,
    invalid_action,
    malformed_request,
    invalid_client_token_id,
    missing_authentication_token,
    signature_does_not_match,
    access_denied,
    service_unavailable,
    internal_failure,
    unknown_operation,
    /// Only a fault rule of the test kit causes it, at the client's node.
    request_throttled,
};
inline constexpr ErrorCode kLastErrorCode = ErrorCode::request_throttled;

struct ApiError {
    ErrorCode code = ErrorCode::internal_failure;
    /// The message is meant for people.
    std::string message;

    bool operator==(const ApiError&) const = default;
};

template <class T>
using ApiResult = boost::system::result<T, ApiError>;

/// ApiResult::value() calls this if the result is an error.
[[noreturn]] void throw_exception_from_error(
    const ApiError& error, const boost::source_location& location);

[[nodiscard]] ApiError no_such_queue();
[[nodiscard]] ApiError no_leader();
[[nodiscard]] ApiError stops();

/// The names and the status by which clients recognise an error.
struct ErrorName {
    /// This is the name in the JSON protocol, such as "QueueDoesNotExist".
    const char* type;
    /// This is the code in the query protocol, such as "AWS.SimpleQueueService.NonExistentQueue".
    /// Clients match on it in both protocols.
    const char* old_code;
    unsigned status = 400;

    /// Returns whether the request caused the error, and not the broker.
    bool is_senders() const { return status < 500; }
};
[[nodiscard]] const ErrorName& name_of(ErrorCode code);

}  // namespace lvt::sqs
