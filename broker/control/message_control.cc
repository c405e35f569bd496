// The verbs for the messages of a queue. The queue's leader or owner handles them.
#include "broker/control/verb_groups.h"
#include "broker/core/message/message_preview.h"
#include "broker/management/json/json_values.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace json = boost::json;

namespace {

/// At most this many bytes of a body are shown.
constexpr std::size_t kShownMax = 1000;
constexpr std::uint64_t kAllMessages = ~std::uint64_t{0};

/// Runs an operation on the request's queue. `result` makes the reply if it succeeds.
void operate_on_queue(
    const ControlRequest& request, AdminRequest operation,
    json::value (*result)(const AdminReply&)) {
    request.administer(std::move(operation), [request, result](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return request.reply(result(reply));
        if (reply.outcome == AdminOutcome::not_found)
            return request.fail(fmt::format("queue '{}' does not exist", request.text("queue")));
        const bool invalid = reply.outcome == AdminOutcome::invalid;
        request.fail(reply.text, invalid ? kExitData : kExitUnavailable);
    });
}

void peek_messages(const ControlRequest& request) {
    const std::uint64_t count = request.count("count", kAllMessages);
    PeekMessages peek{
        request.text("vhost"), request.text("queue"), count, 0, request.text("search")};
    operate_on_queue(request, std::move(peek), [](const AdminReply& reply) {
        json::array rows;
        for (const MessagePreview& one : reply.seen->messages)
            rows.push_back(json::object{
                {"position", one.position},
                {"exchange", json_text(one.message->exchange())},
                {"routing_key", json_text(one.message->routing_key())},
                {"redelivered", one.redelivered},
                {"payload_bytes", one.body_bytes},
                {"payload", json_text(one.message->body().substr(0, kShownMax))}});
        return json::value(std::move(rows));
    });
}

void move_messages(const ControlRequest& request) {
    MoveMessages move;
    move.vhost = request.text("vhost");
    move.queue = request.text("queue");
    move.count = request.count("count", kAllMessages);
    move.target = request.text("to");
    if (move.target.empty()) move.to = MoveMessages::To::where_it_died;
    operate_on_queue(request, std::move(move), [](const AdminReply& reply) -> json::value {
        return json::object{{"moved", reply.count}, {"left", reply.left}, {"reason", reply.text}};
    });
}

void pause_queue(bool paused, const ControlRequest& request) {
    PauseQueue pause{request.text("vhost"), request.text("queue"), paused};
    operate_on_queue(request, std::move(pause), [](const auto&) { return json::value(true); });
}

}  // namespace

ControlVerbs message_control_verbs() {
    return {
        {"peek_messages", peek_messages, ControlVerb::at_owner},
        {"move_messages", move_messages, ControlVerb::long_at_owner},
        {"retry_messages", move_messages, ControlVerb::long_at_owner},
        {"pause_queue", std::bind_front(pause_queue, true), ControlVerb::at_owner},
        {"resume_queue", std::bind_front(pause_queue, false), ControlVerb::at_owner}};
}

}  // namespace lvt::broker
