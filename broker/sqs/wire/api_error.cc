#include "broker/sqs/wire/api_error.h"

#include "protocol/base/assert.h"

#include <fmt/format.h>

#include <iterator>

namespace lvt::sqs {

namespace {

/// The index is an ErrorCode.
constexpr ErrorName kErrorNames[] = {
    {"QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue"},
    {"QueueNameExists", "QueueAlreadyExists"},
    {"ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid"},
    {"MessageNotInflight", "AWS.SimpleQueueService.MessageNotInflight"},
    {"OverLimit", "OverLimit", 403},
    {"TooManyEntriesInBatchRequest", "AWS.SimpleQueueService.TooManyEntriesInBatchRequest"},
    {"EmptyBatchRequest", "AWS.SimpleQueueService.EmptyBatchRequest"},
    {"BatchEntryIdsNotDistinct", "AWS.SimpleQueueService.BatchEntryIdsNotDistinct"},
    {"BatchRequestTooLong", "AWS.SimpleQueueService.BatchRequestTooLong"},
    {"InvalidBatchEntryId", "AWS.SimpleQueueService.InvalidBatchEntryId"},
    {"InvalidAttributeName", "InvalidAttributeName"},
    {"InvalidAttributeValue", "InvalidAttributeValue"},
    {"InvalidMessageContents", "InvalidMessageContents"},
    {"UnsupportedOperation", "AWS.SimpleQueueService.UnsupportedOperation"},
    {"ResourceNotFoundException", "ResourceNotFoundException", 404},
    {"MissingRequiredParameterException", "MissingParameter"},
    {"InvalidParameterValueException", "InvalidParameterValue"},
    {"InvalidAction", "InvalidAction"},
    {"MalformedRequest", "MalformedQueryString"},
    {"InvalidClientTokenId", "InvalidClientTokenId", 403},
    {"MissingAuthenticationToken", "MissingAuthenticationToken", 403},
    {"SignatureDoesNotMatch", "SignatureDoesNotMatch", 403},
    {"AccessDenied", "AccessDenied", 403},
    {"ServiceUnavailable", "ServiceUnavailable", 503},
    {"InternalFailure", "InternalFailure", 500},
    {"UnknownOperationException", "UnknownOperationException", 404},
    {"RequestThrottled", "RequestThrottled", 403},
};
static_assert(std::size(kErrorNames) == static_cast<std::size_t>(kLastErrorCode) + 1);

}  // namespace

void throw_exception_from_error(const ApiError& error, const boost::source_location& location) {
    throw AssertionFailure(
        fmt::format(
            "{}:{}: no value but {}: {}",
            location.file_name(),
            location.line(),
            name_of(error.code).type,
            error.message));
}

ApiError no_such_queue() {
    return {ErrorCode::queue_does_not_exist, "The specified queue does not exist."};
}

ApiError no_leader() {
    return {ErrorCode::service_unavailable, "The queue's leader is not reachable. Retry later."};
}

ApiError stops() { return {ErrorCode::service_unavailable, "The broker stops."}; }

const ErrorName& name_of(ErrorCode code) { return kErrorNames[static_cast<std::size_t>(code)]; }

}  // namespace lvt::sqs
