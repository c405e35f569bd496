// What stands in an HTTP request to SQS, and the response that says how it went. Two protocols: JSON 1.0, whose header X-Amz-Target names the action,
// and the older query protocol, forms that are answered in XML.
#pragma once

#include "broker/http/message.h"
#include "broker/sqs/wire/action.h"

#include <boost/json/object.hpp>

namespace lvt::sqs {

/// `query_json` is the query protocol with answers in JSON.
enum class Protocol : std::uint8_t { json, query, query_json };
[[nodiscard]] Protocol protocol_of(const http::Request& request);

struct ApiRequest {
    Protocol protocol = Protocol::json;
    /// "SendMessage".
    Bytes name;
    ApiResult<Action> action;
};

[[nodiscard]] ApiRequest read_request(const http::Request& request);

/// What an action comes to: the fields of its answer, by their names in the JSON protocol.
using Answer = ApiResult<boost::json::object>;

/// `name`: the action's. `request_id`: what the client may quote when it asks for help.
[[nodiscard]] http::Response write_answer(
    Protocol protocol, ByteView name, const Answer& answer, ByteView request_id);

}  // namespace lvt::sqs
