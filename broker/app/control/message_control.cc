#include "broker/app/control/message_control.h"

#include "broker/core/message/message_preview.h"
#include "broker/management/json/json_values.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;

namespace {

// These are rabbitmqctl's exit codes.
constexpr int kMessageData = 65;
constexpr int kMessageUnavailable = 69;
/// At most this many bytes of a body are shown.
constexpr std::size_t kShownMax = 1000;

constexpr std::string_view kMessageVerbs[] = {
    "peek_messages", "move_messages", "retry_messages", "pause_queue", "resume_queue"};

Bytes text_arg(const json::object& args, std::string_view key) {
    const json::value* const value = args.if_contains(key);
    return value && value->is_string() ? Bytes(value->get_string()) : Bytes();
}

/// Returns the maximum if the request has no count.
std::uint64_t count_arg(const json::object& args) {
    const json::value* const value = args.if_contains("count");
    boost::system::error_code error;
    const auto count = value ? value->to_number<std::uint64_t>(error) : 0;
    return value && !error ? count : ~std::uint64_t{0};
}

ControlAnswer refused(const AdminReply& reply, const Bytes& queue) {
    if (reply.outcome == AdminOutcome::not_found)
        return ControlAnswer::refusal(
            fmt::format("queue '{}' does not exist", queue), kMessageUnavailable);
    return ControlAnswer::refusal(
        reply.text, reply.outcome == AdminOutcome::invalid ? kMessageData : kMessageUnavailable);
}

}  // namespace

bool MessageControl::knows(std::string_view verb) {
    return std::ranges::find(kMessageVerbs, verb) != std::end(kMessageVerbs);
}

void MessageControl::operate(
    const std::string& verb, const json::object& args, const ControlHandler::Done& done) {
    if (verb == "peek_messages") return peek(args, done);
    if (verb == "pause_queue" || verb == "resume_queue")
        return pause(verb == "pause_queue", args, done);
    move(args, done);
}

void MessageControl::peek(const json::object& args, const ControlHandler::Done& done) {
    PeekMessages request{
        text_arg(args, "vhost"),
        text_arg(args, "queue"),
        count_arg(args),
        0,
        text_arg(args, "search")};
    thread_.administer(
        std::move(request), [done, queue = text_arg(args, "queue")](const AdminReply& reply) {
            if (reply.outcome != AdminOutcome::done) return done(refused(reply, queue));
            json::array rows;
            for (const MessagePreview& one : reply.seen->messages) {
                rows.push_back(json::object{
                    {"position", one.position},
                    {"exchange", json_text(one.message->exchange())},
                    {"routing_key", json_text(one.message->routing_key())},
                    {"redelivered", one.redelivered},
                    {"payload_bytes", one.body_bytes},
                    {"payload", json_text(one.message->body().substr(0, kShownMax))}});
            }
            done({std::move(rows), {}, 0});
        });
}

void MessageControl::move(const json::object& args, const ControlHandler::Done& done) {
    MoveMessages request;
    request.vhost = text_arg(args, "vhost");
    request.queue = text_arg(args, "queue");
    request.count = count_arg(args);
    request.target = text_arg(args, "to");
    if (request.target.empty()) request.to = MoveMessages::To::where_it_died;
    thread_.administer(
        std::move(request), [done, queue = text_arg(args, "queue")](const AdminReply& reply) {
            if (reply.outcome != AdminOutcome::done) return done(refused(reply, queue));
            done(
                {json::object{{"moved", reply.count}, {"left", reply.left}, {"reason", reply.text}},
                 {},
                 0});
        });
}

void MessageControl::pause(
    bool paused, const json::object& args, const ControlHandler::Done& done) {
    const PauseQueue request{text_arg(args, "vhost"), text_arg(args, "queue"), paused};
    thread_.administer(request, [done, queue = request.queue](const AdminReply& reply) {
        done(
            reply.outcome == AdminOutcome::done ? ControlAnswer{true, {}, 0}
                                                : refused(reply, queue));
    });
}

}  // namespace lvt::broker
