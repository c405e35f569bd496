// Answer is the outcome of an action. Its fields are serialized as in the JSON protocol, which is
// also how they pass between nodes. The query protocol converts them.
#pragma once

#include "broker/sqs/wire/api_error.h"

#include <boost/json/object.hpp>

#include <utility>

namespace lvt::sqs {

struct AnswerBody {
    AnswerBody() = default;
    explicit AnswerBody(Bytes serialized) : json(std::move(serialized)) {}
    AnswerBody(const boost::json::object& fields);

    bool has_fields() const { return json != "{}"; }

    Bytes json = "{}";
};

using Answer = ApiResult<AnswerBody>;
using ParsedAnswer = ApiResult<boost::json::object>;

/// Parses the body into `memory`. Returns the answer's error, or internal_failure if another node
/// has sent a malformed body.
[[nodiscard]] ParsedAnswer fields_of(const Answer& answer, boost::json::storage_ptr memory = {});

}  // namespace lvt::sqs
