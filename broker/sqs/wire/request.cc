#include "broker/sqs/wire/request.h"

#include "broker/sqs/wire/query_form.h"
#include "broker/sqs/wire/query_json.h"
#include "broker/sqs/wire/read_action.h"
#include "broker/sqs/wire/read_message.h"
#include "broker/sqs/wire/xml_answer.h"
#include "protocol/base/log_text.h"

#include <boost/container/pmr/memory_resource.hpp>
#include <boost/json/monotonic_resource.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/storage_ptr.hpp>
#include <fmt/format.h>

#include <array>
#include <new>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

constexpr std::size_t kErrorTextMax = 1024;
constexpr const char* kJsonType = "application/x-amz-json-1.0";
/// Parsed JSON can take a hundred times the size of its text. One request is parsed at a time.
constexpr std::size_t kTreeBytesMax = 32 * kMessageBytesMax;
/// The JSON of a usual request or answer fits into this first block of an arena.
constexpr std::size_t kArenaBytes = 8192;

/// Limits the memory of parsed JSON. No allocation needs more than the default alignment of new.
class CappedMemory final : public boost::container::pmr::memory_resource {
    void* do_allocate(std::size_t bytes, std::size_t /*alignment*/) override {
        if (bytes > left_) throw std::bad_alloc();
        left_ -= bytes;
        return ::operator new(bytes);
    }
    void do_deallocate(void* piece, std::size_t bytes, std::size_t /*alignment*/) override {
        ::operator delete(piece);
        left_ += bytes;
    }
    bool do_is_equal(const boost::container::pmr::memory_resource& other) const noexcept override {
        return this == &other;
    }

    std::size_t left_ = kTreeBytesMax;
};

ApiError malformed(std::string message) {
    return {ErrorCode::malformed_request, std::move(message)};
}

ApiResult<Action> read_json(ByteView name, ByteView body) {
    CappedMemory capped;
    std::array<unsigned char, kArenaBytes> block;
    json::monotonic_resource memory(block.data(), block.size(), &capped);
    try {
        boost::system::error_code error;
        const json::value fields =
            body.empty() ? json::value(json::object()) : json::parse(body, error, &memory);
        if (error || !fields.is_object())
            return malformed("The request's body is not a JSON object.");
        return read_action(name, fields.get_object());
    } catch (const std::bad_alloc&) {
        return malformed("The request's JSON takes too much memory.");
    }
}

/// A client may post the form to the queue's URL instead of sending QueueUrl.
void add_queue_of_path(json::object& fields, ByteView target) {
    const ByteView path = target.substr(0, target.find('?'));
    if (!fields.contains("QueueUrl") && path.size() > 1) fields["QueueUrl"] = path;
}

/// Returns whether the path of the target is a queue's URL, such as /000000000000/orders.
bool is_queue_path(ByteView target) {
    const ByteView path = target.substr(0, target.find('?'));
    const std::size_t digits = ByteView(kAccount).size();
    return path.size() > digits + 2 && path.find_first_not_of("0123456789", 1) == digits + 1 &&
           path[digits + 1] == '/';
}

ApiResult<Action> read_form(ByteView name, json::object& fields, ByteView target) {
    if ((name == "CreateQueue" || name == "ListQueues") && is_queue_path(target))
        return ApiError{
            ErrorCode::invalid_action,
            fmt::format("The action {} is not valid for this endpoint.", name)};
    add_queue_of_path(fields, target);
    return read_action(name, fields);
}

/// Applies the request's trace header to the messages that have none of their own.
void add_trace_header(const http::Request& request, ApiResult<Action>& action) {
    const ByteView trace = request.header("x-amzn-trace-id");
    auto* const sending = action.has_value() ? std::get_if<SendMessages>(&*action) : nullptr;
    if (!sending || trace.empty() || !is_message_text(trace)) return;
    for (SendEntry& entry : sending->entries)
        if (entry.trace_header.empty()) entry.trace_header = trace;
}

std::string json_error(const ApiError& error) {
    return json::serialize(
        json::object{
            {"__type", fmt::format("com.amazonaws.sqs#{}", name_of(error.code).type)},
            {"message", error.message}});
}

http::Response response_of(Protocol protocol, std::string body, ByteView request_id) {
    http::Response response;
    response.headers.emplace_back("x-amzn-RequestId", request_id);
    response.content_type = protocol == Protocol::json    ? kJsonType
                            : protocol == Protocol::query ? "text/xml"
                                                          : "application/json";
    // One wrong byte would make a parser reject the whole answer. Such bytes occur only in strings.
    response.body = as_message_text(std::move(body));
    return response;
}

http::Response error_response(Protocol protocol, const ApiError& error, ByteView request_id) {
    // The error's message may quote the client's input, which need not be valid text.
    ApiError reported{error.code, log_text(error.message, kErrorTextMax)};
    if (protocol != Protocol::json && reported == no_such_queue())
        reported.message = "The specified queue does not exist for this wsdl version.";
    std::string body = protocol == Protocol::json    ? json_error(reported)
                       : protocol == Protocol::query ? xml_error(reported, request_id)
                                                     : query_json_error(reported, request_id);
    http::Response response = response_of(protocol, std::move(body), request_id);
    const ErrorName& name = name_of(error.code);
    response.status = name.status;
    if (protocol == Protocol::json)
        response.headers.emplace_back(
            "x-amzn-query-error",
            fmt::format("{};{}", name.old_code, name.is_senders() ? "Sender" : "Receiver"));
    return response;
}

}  // namespace

Protocol protocol_of(const http::Request& request) {
    if (!request.header("x-amz-target").empty()) return Protocol::json;
    return request.header("accept") == "application/json" ? Protocol::query_json : Protocol::query;
}

ApiRequest read_request(const http::Request& request) {
    const std::string_view target = request.header("x-amz-target");
    if (!target.empty()) {
        const ByteView name = target.substr(target.rfind('.') + 1);
        ApiRequest out{Protocol::json, Bytes(name), read_json(name, request.body)};
        add_trace_header(request, out.action);
        return out;
    }
    const std::size_t question = request.target.find('?');
    // A presigned POST has its parameters in the URL too.
    const bool in_target =
        (request.verb == http::Verb::get || request.body.empty()) && question != std::string::npos;
    auto fields =
        object_of_form(in_target ? ByteView(request.target).substr(question + 1) : request.body);
    const Protocol protocol = protocol_of(request);
    if (fields.has_error()) return {protocol, {}, std::move(fields).error()};
    const json::value* const name = fields->if_contains("Action");
    if (!name || !name->is_string()) {
        const bool is_get = request.verb == http::Verb::get;
        return {
            is_get ? Protocol::query : protocol,
            {},
            ApiError{
                is_get ? ErrorCode::unknown_operation : ErrorCode::missing_parameter,
                "The request must contain the parameter Action."}};
    }
    const Bytes action(name->get_string());
    ApiRequest out{protocol, action, read_form(action, *fields, request.target)};
    add_trace_header(request, out.action);
    return out;
}

http::Response write_answer(Protocol protocol, ByteView name, Answer answer, ByteView request_id) {
    if (answer.has_error()) return error_response(protocol, answer.error(), request_id);
    if (protocol == Protocol::json)
        return response_of(protocol, std::move(answer->json), request_id);
    std::array<unsigned char, kArenaBytes> block;
    json::monotonic_resource memory(block.data(), block.size());
    const auto fields = fields_of(answer, &memory);
    if (fields.has_error()) return error_response(protocol, fields.error(), request_id);
    const auto convert = protocol == Protocol::query ? xml_answer : query_json_answer;
    return response_of(protocol, convert(name, *fields, request_id), request_id);
}

}  // namespace lvt::sqs
