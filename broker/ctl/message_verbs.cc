// Verbs for the messages of a queue.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/parse_number.h"

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::uint64_t kPeekedByDefault = 10;

/// Returns the count at position `place`, nothing if it is absent, and 0 if it is not a number.
std::optional<std::uint64_t> count_at(const CtlOptions& options, std::size_t place) {
    if (options.args.size() <= place) return std::nullopt;
    return parse_number<std::uint64_t>(options.args[place]).value_or(0);
}

template <std::size_t Place>
std::optional<ArgumentFault> check_count_operand(const CtlOptions& options) {
    if (count_at(options, Place) != 0) return std::nullopt;
    return ArgumentFault{"Bad argument. The number of messages must be at least 1.", kExitData};
}

int run_peek(VerbContext& context) {
    json::object args{{"count", count_at(context.options, 1).value_or(kPeekedByDefault)}};
    if (context.options.args.size() > 2) args["search"] = context.options.args[2];
    return send_request(context, std::move(args));
}

template <std::size_t CountPlace>
int run_move(VerbContext& context) {
    json::object args;
    if (const auto count = count_at(context.options, CountPlace)) args["count"] = *count;
    return send_request(context, std::move(args));
}

int print_moved(VerbContext& context, json::value& reply) {
    json::object* const result = reply.if_object();
    if (!result || !result->contains("moved") || !result->contains("left"))
        return complain(context, {"the broker's reply is malformed", kExitSoftware});
    context.print_table({*result}, "moved left");
    const std::string reason = cell_text((*result)["reason"]);
    if (!reason.empty()) context.banner("Left because " + reason);
    return 0;
}

int run_discard(VerbContext& context) {
    // The command reads all stored messages, so only the operator sets a limit.
    const auto rows = context.ask("discard_damaged_messages", {}, kNoTimeout);
    if (rows.has_error()) return complain(context, rows.error());
    return context.print_table(rows->as_array(), "vhost name discarded");
}

constexpr CtlVerb kMessageVerbs[] = {
    {{"peek_messages", "[--vhost <vhost>] <queue> [<count> [<text>]]", 1, 3},
     {VerbGroup::queues,
      "Shows or searches the messages of a queue without consuming them",
      "jobs 5"},
     "Messages of queue '{0}' in vhost '{vhost}' ...",
     {.sends = "vhost queue",
      .table = "position routing_key redelivered payload_bytes payload",
      .run = run_peek,
      .check = check_count_operand<1>}},
    {{"move_messages", "[--vhost <vhost>] <queue> <to_queue> [<count>]", 2, 3},
     {VerbGroup::queues, "Moves messages to another queue", "jobs.old jobs 100"},
     "Moving messages of queue '{0}' in vhost '{vhost}' to queue '{1}' ...",
     {.sends = "vhost queue to",
      .print = print_moved,
      .run = run_move<2>,
      .check = check_count_operand<2>}},
    {{"retry_messages", "[--vhost <vhost>] <queue> [<count>]", 1, 2},
     {VerbGroup::queues, "Sends dead letters back to their original queues", "jobs.dead"},
     "Sending dead letters of queue '{0}' in vhost '{vhost}' back to their original queues ...",
     {.sends = "vhost queue",
      .print = print_moved,
      .run = run_move<1>,
      .check = check_count_operand<1>}},
    {{"discard_damaged_messages"},
     {VerbGroup::data, "Discards this node's unreadable messages, and keeps all others"},
     "Discarding damaged messages on node {node} ...",
     {.run = run_discard}},
    {{"pause_queue", "[--vhost <vhost>] <queue>", 1, 1},
     {VerbGroup::queues, "Pauses the deliveries of a queue", "jobs"},
     "Pausing queue '{0}' in vhost '{vhost}' ...",
     {.sends = "vhost queue"}},
    {{"resume_queue", "[--vhost <vhost>] <queue>", 1, 1},
     {VerbGroup::queues, "Resumes the deliveries of a paused queue", "jobs"},
     "Resuming queue '{0}' in vhost '{vhost}' ...",
     {.sends = "vhost queue"}},
};

}  // namespace

std::span<const CtlVerb> message_verbs() { return kMessageVerbs; }

}  // namespace lvt::broker
