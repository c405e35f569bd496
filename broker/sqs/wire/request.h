// Reads HTTP requests to SQS, and writes their responses. There are two protocols: JSON 1.0, whose
// header X-Amz-Target names the action, and the older query protocol, which has forms as requests
// and XML as responses.
#pragma once

#include "broker/sqs/wire/action.h"
#include "broker/sqs/wire/answer.h"
#include "protocol/http/message.h"

namespace lvt::sqs {

/// `query_json` is the query protocol with answers in JSON.
enum class Protocol : std::uint8_t { json, query, query_json };
[[nodiscard]] Protocol protocol_of(const http::Request& request);

struct ApiRequest {
    Protocol protocol = Protocol::json;
    /// This is the action's name, such as "SendMessage".
    Bytes name;
    ApiResult<Action> action;
};

[[nodiscard]] ApiRequest read_request(const http::Request& request);

/// `name` is the action's name. `request_id` identifies the request in a client's error reports.
[[nodiscard]] http::Response write_answer(
    Protocol protocol, ByteView name, Answer answer, ByteView request_id);

}  // namespace lvt::sqs
