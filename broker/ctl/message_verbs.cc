// Verbs for the messages of a queue.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/base64.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/parse_number.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::uint64_t kPeekedByDefault = 10;
constexpr std::uint64_t kPeekedRowsMax = 10'000;
constexpr std::uint64_t kPayloadBytesShown = 1000;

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

ControlReply explain_messages(VerbContext& context, const ControlFailure& failure) {
    if (failure.status != 404) return failure;
    const char* const kind =
        context.verb.action.route.contains("/exchanges/") ? "exchange" : "queue";
    return ControlFailure{
        fmt::format("{} '{}' does not exist", kind, context.options.args[0]), kExitUnavailable};
}

/// Says why and where the message has died, from the header x-death.
std::string describe_deaths(const json::value& headers) {
    std::vector<std::string> deaths;
    for (const json::value& death : array_field(headers, "x-death")) {
        const std::uint64_t count = count_field(death, "count", 1);
        deaths.push_back(
            fmt::format(
                "{} in queue '{}'{}",
                string_field(death, "reason"),
                string_field(death, "queue"),
                count == 1 ? "" : fmt::format(" ({} times)", count)));
    }
    return fmt::to_string(fmt::join(deaths, ", "));
}

/// Adds the columns that the API's message lacks.
json::object message_row(json::object message) {
    const json::value* const given = json_field(message["properties"], "headers");
    const json::value headers = given ? *given : json::value(json::object());
    message["headers"] = headers;
    message["died"] = describe_deaths(headers);
    if (string_field(message, "payload_encoding") == "base64")
        message["payload"] = base64_decoded(string_field(message, "payload")).value_or("");
    if (message.contains("due_at")) {
        const auto seconds = static_cast<std::time_t>(count_field(message, "due_at") / 1000);
        message["due_at"] = fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(seconds));
    } else {
        message["position"] = count_field(message, "sequence");
    }
    return message;
}

/// One request examines only a part of a long queue, so this repeats it until it has enough rows.
int run_peek(VerbContext& context) {
    const CtlOptions& options = context.options;
    const std::uint64_t count =
        std::min(count_at(options, 1).value_or(kPeekedByDefault), kPeekedRowsMax);
    json::object body{{"truncate", kPayloadBytesShown}, {"from", 0}};
    if (options.args.size() > 2) body["search"] = options.args[2];
    json::array rows;
    while (rows.size() < count) {
        body["count"] = count - rows.size();
        ControlReply reply = request_of(context, body);
        if (reply.has_error()) return complain(context, reply.error());
        for (json::value& message : reply->at("messages").as_array())
            rows.push_back(message_row(std::move(message.as_object())));
        // Damaged messages can keep a request from getting any further.
        if (reply->at("next").is_null() || reply->at("next") == body["from"]) break;
        body["from"] = reply->at("next");
    }
    return context.print_table(rows, context.verb.action.table);
}

/// Sends the request for as many messages as the operand says, or for all.
int move_counted(VerbContext& context, std::size_t place, json::object body) {
    if (const auto count = count_at(context.options, place))
        body["count"] = std::min<std::uint64_t>(*count, INT64_MAX);
    else
        body["all"] = true;
    return send_request(context, std::move(body));
}

/// Returns the selection of drop_delayed_messages, or nothing if that is malformed.
std::optional<json::object> dropped_messages(const CtlOptions& options) {
    if (options.has("positions") == (options.args.size() > 1)) return std::nullopt;
    if (!options.has("positions")) {
        if (options.args[1] == "all") return json::object{{"all", true}};
        if (count_at(options, 1) == 0) return std::nullopt;
        return json::object{{"count", count_at(options, 1).value_or(0)}};
    }
    json::array positions;
    for (const std::string& word : split_columns({options.given.at("positions")})) {
        const auto position = parse_number<std::uint64_t>(word);
        if (!position) return std::nullopt;
        positions.emplace_back(*position);
    }
    return json::object{{"positions", std::move(positions)}};
}

std::optional<ArgumentFault> check_dropped(const CtlOptions& options) {
    if (dropped_messages(options)) return std::nullopt;
    return ArgumentFault{"Bad argument. Give either all, a count or --positions.", kExitData};
}

int run_drop_delayed(VerbContext& context) {
    json::object body = dropped_messages(context.options).value_or(json::object());
    body["drop"] = true;
    return send_request(context, std::move(body));
}

int print_moved(VerbContext& context, json::value& reply) {
    json::object* const result = reply.if_object();
    if (!result || !result->contains("moved") || !result->contains("left"))
        return complain(context, {"the broker's reply is malformed", kExitSoftware});
    (*result)["dropped"] = count_field(reply, "moved");
    context.print_table({*result}, context.verb.action.table);
    const std::string reason = cell_text((*result)["reason"]);
    if (!reason.empty()) context.banner("Left because " + reason);
    return 0;
}

int run_discard(VerbContext& context) {
    // The command reads all stored messages, so only the operator sets a limit.
    const auto rows = context.ask("DELETE /ctl/damaged-messages", {}, kNoTimeout);
    if (rows.has_error()) return complain(context, rows.error());
    return context.print_table(rows->as_array(), "vhost name discarded");
}

constexpr CtlVerb kMessageVerbs[] = {
    {{"peek_messages", "[--vhost <vhost>] <queue> [<count> [<text>]]", 1, 3},
     {VerbGroup::queues,
      "Shows or searches the messages of a queue without consuming them",
      "jobs 5"},
     "Messages of queue '{0}' in vhost '{vhost}' ...",
     {.route = "POST /queues/{vhost}/{0}/peek",
      .table = "position routing_key redelivered payload_bytes payload headers died",
      .run = run_peek,
      .check = check_count_operand<1>,
      .explain = explain_messages}},
    {{"move_messages", "[--vhost <vhost>] <queue> <to_queue> [<count>]", 2, 3},
     {VerbGroup::queues, "Moves messages to another queue", "jobs.old jobs 100"},
     "Moving messages of queue '{0}' in vhost '{vhost}' to queue '{1}' ...",
     {.route = "POST /queues/{vhost}/{0}/move",
      .sends = "to=1",
      .table = "moved left",
      .print = print_moved,
      .run = [](VerbContext& context) { return move_counted(context, 2, {}); },
      .check = check_count_operand<2>,
      .explain = explain_messages}},
    {{"retry_messages", "[--vhost <vhost>] <queue> [<count>]", 1, 2},
     {VerbGroup::queues, "Sends dead letters back to their original queues", "jobs.dead"},
     "Sending dead letters of queue '{0}' in vhost '{vhost}' back to their original queues ...",
     {.route = "POST /queues/{vhost}/{0}/move",
      .table = "moved left",
      .print = print_moved,
      .run =
          [](VerbContext& context) { return move_counted(context, 1, {{"where_it_died", true}}); },
      .check = check_count_operand<1>,
      .explain = explain_messages}},
    {{"peek_delayed_messages", "[--vhost <vhost>] <exchange> [<count> [<text>]]", 1, 3},
     {VerbGroup::queues,
      "Shows or searches the messages that wait in a delaying exchange",
      "later 5"},
     "Delayed messages of exchange '{0}' in vhost '{vhost}' ...",
     {.route = "POST /exchanges/{vhost}/{0}/delayed/peek",
      .table = "position due_at routing_key payload_bytes payload headers",
      .run = run_peek,
      .check = check_count_operand<1>,
      .explain = explain_messages}},
    {{"drop_delayed_messages",
      "[--vhost <vhost>] <exchange> <all | count | --positions <position,...>>",
      1,
      2,
      "positions"},
     {VerbGroup::queues, "Deletes messages that wait in a delaying exchange", "later all"},
     "Dropping delayed messages of exchange '{0}' in vhost '{vhost}' ...",
     {.route = "POST /exchanges/{vhost}/{0}/delayed/move",
      .table = "dropped left",
      .print = print_moved,
      .run = run_drop_delayed,
      .check = check_dropped,
      .explain = explain_messages}},
    {{"discard_damaged_messages"},
     {VerbGroup::data, "Discards this node's unreadable messages, and keeps all others"},
     "Discarding damaged messages on node {node} ...",
     {.run = run_discard}},
    {{"pause_queue", "[--vhost <vhost>] <queue>", 1, 1},
     {VerbGroup::queues, "Pauses the deliveries of a queue", "jobs"},
     "Pausing queue '{0}' in vhost '{vhost}' ...",
     {.route = "PUT /queues/{vhost}/{0}/pause", .explain = explain_messages}},
    {{"resume_queue", "[--vhost <vhost>] <queue>", 1, 1},
     {VerbGroup::queues, "Resumes the deliveries of a paused queue", "jobs"},
     "Resuming queue '{0}' in vhost '{vhost}' ...",
     {.route = "DELETE /queues/{vhost}/{0}/pause", .explain = explain_messages}},
};

}  // namespace

std::span<const CtlVerb> message_verbs() { return kMessageVerbs; }

}  // namespace lvt::broker
