#include "broker/sqs/wire/answer.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

namespace lvt::sqs {

AnswerBody::AnswerBody(const boost::json::object& fields) : json(boost::json::serialize(fields)) {}

ParsedAnswer fields_of(const Answer& answer, boost::json::storage_ptr memory) {
    if (answer.has_error()) return answer.error();
    boost::json::parse_options options;
    // The names of AMQP headers may be any bytes.
    options.allow_invalid_utf8 = true;
    boost::system::error_code error;
    boost::json::value value = boost::json::parse(answer->json, error, std::move(memory), options);
    if (!error && value.is_object()) return std::move(value.get_object());
    return ApiError{ErrorCode::internal_failure, "The answer of the queue's leader is malformed."};
}

}  // namespace lvt::sqs
