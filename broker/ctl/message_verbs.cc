// Verbs for the messages of a queue.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <charconv>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::string_view kPeekColumns[] = {
    "position", "routing_key", "redelivered", "payload_bytes", "payload"};
constexpr std::uint64_t kPeekedByDefault = 10;

/// Returns the count at position `place`, nothing if it is absent, and 0 if it is not a number.
std::optional<std::uint64_t> count_at(const CtlOptions& options, std::size_t place) {
    if (options.args.size() <= place) return std::nullopt;
    const std::string& text = options.args[place];
    std::uint64_t count = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
    return error == std::errc{} && end == text.data() + text.size() ? count : 0;
}

std::optional<ArgumentFault> check_count(const CtlOptions& options, std::size_t place) {
    if (count_at(options, place) != 0) return std::nullopt;
    return ArgumentFault{"Bad argument. The number of messages must be at least 1.", kExitData};
}

std::optional<ArgumentFault> check_second(const CtlOptions& options) {
    return check_count(options, 1);
}

std::optional<ArgumentFault> check_third(const CtlOptions& options) {
    return check_count(options, 2);
}

json::object queue_args(const CtlOptions& options) {
    return {{"vhost", options.vhost}, {"queue", options.args.front()}};
}

int run_peek(VerbContext& context) {
    const CtlOptions& options = context.options;
    context.banner(
        fmt::format("Messages of queue '{}' in vhost '{}' ...", options.args[0], options.vhost));
    json::object args = queue_args(options);
    args["count"] = count_at(options, 1).value_or(kPeekedByDefault);
    if (options.args.size() > 2) args["search"] = options.args[2];
    const auto answer = context.client.ask("peek_messages", args, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    if (!answer->is_array())
        return complain(context, {"the broker's reply is malformed", kExitSoftware});
    print_rows(
        context.out,
        answer->get_array(),
        {std::begin(kPeekColumns), std::end(kPeekColumns)},
        options);
    return 0;
}

int send_messages(VerbContext& context, json::object args, std::size_t count_place) {
    if (const auto count = count_at(context.options, count_place)) args["count"] = *count;
    const std::string verb = args.contains("to") ? "move_messages" : "retry_messages";
    const auto answer = context.client.ask(verb, args, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    const json::object* const result = answer->if_object();
    if (!result || !result->contains("moved") || !result->contains("left"))
        return complain(context, {"the broker's reply is malformed", kExitSoftware});
    print_rows(context.out, {*result}, {"moved", "left"}, context.options);
    const json::value* const reason = result->if_contains("reason");
    if (reason && reason->is_string() && !reason->get_string().empty())
        context.banner("Left because " + std::string(reason->get_string()));
    return 0;
}

int run_move(VerbContext& context) {
    const CtlOptions& options = context.options;
    context.banner(fmt::format(
        "Moving messages of queue '{}' in vhost '{}' to queue '{}' ...",
        options.args[0],
        options.vhost,
        options.args[1]));
    json::object args = queue_args(options);
    args["to"] = options.args[1];
    return send_messages(context, std::move(args), 2);
}

int run_retry(VerbContext& context) {
    const CtlOptions& options = context.options;
    context.banner(fmt::format(
        "Sending dead letters of queue '{}' in vhost '{}' back to their original queues ...",
        options.args[0],
        options.vhost));
    return send_messages(context, queue_args(options), 1);
}

int run_pause(VerbContext& context) {
    const CtlOptions& options = context.options;
    context.banner(fmt::format(
        "{} queue '{}' in vhost '{}' ...",
        options.verb == "pause_queue" ? "Pausing" : "Resuming",
        options.args[0],
        options.vhost));
    const auto answer =
        context.client.ask(options.verb, queue_args(options), context.timeout(kDefaultTimeout));
    return answer.has_error() ? complain(context, answer.error()) : finish(context);
}

int run_discard(VerbContext& context) {
    context.banner(fmt::format("Discarding damaged messages on node {} ...", context.node));
    // The command reads all stored messages, so only the operator sets a limit.
    const auto answer =
        context.client.ask("discard_damaged_messages", {}, context.timeout(kNoTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    if (!answer->is_array())
        return complain(context, {"the broker's reply is malformed", kExitSoftware});
    print_rows(context.out, answer->get_array(), {"vhost", "name", "discarded"}, context.options);
    return 0;
}

constexpr Verb kMessageVerbs[] = {
    {.name = "peek_messages",
     .usage = "[--vhost <vhost>] <queue> [<count> [<text>]]",
     .help = "Shows or searches the messages of a queue without consuming them",
     .args_min = 1,
     .args_max = 3,
     .run = run_peek,
     .check = check_second},
    {.name = "move_messages",
     .usage = "[--vhost <vhost>] <queue> <to_queue> [<count>]",
     .help = "Moves messages to another queue",
     .args_min = 2,
     .args_max = 3,
     .run = run_move,
     .check = check_third},
    {.name = "retry_messages",
     .usage = "[--vhost <vhost>] <queue> [<count>]",
     .help = "Sends dead letters back to their original queues",
     .args_min = 1,
     .args_max = 2,
     .run = run_retry,
     .check = check_second},
    {.name = "discard_damaged_messages",
     .usage = "",
     .help = "Discards this node's unreadable messages, and keeps all others",
     .args_min = 0,
     .args_max = 0,
     .run = run_discard},
    {.name = "pause_queue",
     .usage = "[--vhost <vhost>] <queue>",
     .help = "Pauses the deliveries of a queue",
     .args_min = 1,
     .args_max = 1,
     .run = run_pause},
    {.name = "resume_queue",
     .usage = "[--vhost <vhost>] <queue>",
     .help = "Resumes the deliveries of a paused queue",
     .args_min = 1,
     .args_max = 1,
     .run = run_pause},
};

}  // namespace

std::span<const Verb> message_verbs() { return kMessageVerbs; }

}  // namespace lvt::broker
