// Verbs of rabbitmq-queues.
#include "broker/ctl/boxed_table.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::string_view kStatusTitles[] = {
    "Node Name",
    "Raft State",
    "Log Index",
    "Commit Index",
    "Snapshot Index",
    "Term",
    "Machine Version"};
constexpr std::string_view kRebalanced[] = {"all", "classic", "quorum", "stream"};

int print_quorum_status(VerbContext& context, json::array& members) {
    const std::vector<std::string> titles(std::begin(kStatusTitles), std::end(kStatusTitles));
    print_boxed_rows(context.out, members, titles, context.options);
    return 0;
}

/// Prints rows of [KEY, VALUE] pairs. All rows must have the same keys.
int print_leader_counts(VerbContext& context, json::array& rows) {
    if (context.wants_json()) return context.print_result(rows);
    std::vector<std::string> titles;
    std::vector<std::vector<std::string>> cells;
    for (const json::value& row : rows) {
        std::vector<std::string>& line = cells.emplace_back();
        for (const json::value& pair : row.as_array()) {
            if (cells.size() == 1) titles.push_back(shown_text(pair.at(0)));
            line.push_back(shown_text(pair.at(1)));
        }
    }
    print_boxed(context.out, titles, cells);
    return 0;
}

int run_rebalance(VerbContext& context) {
    const std::string& type = context.options.args.front();
    if (std::ranges::find(kRebalanced, type) == std::end(kRebalanced))
        return complain(
            context,
            {fmt::format(
                 "type {} is not supported. Try one of all, classic, quorum, stream.", type),
             kExitUnavailable});
    context.banner(fmt::format("Re-balancing leaders of {} queues...", type));
    return send_request(context);
}

/// Reports the broker's error in the words of `rabbitmq-queues peek`.
int complain_of_peek(VerbContext& context, const ControlFailure& failure) {
    ControlFailure reported = failure;
    const bool known = failure.message == "not_found" || failure.message == "no_message_at_pos";
    if (failure.message == "not_found")
        reported.message =
            fmt::format("Target queue was not found in virtual host '{}'", context.options.vhost);
    else if (failure.message == "no_message_at_pos")
        reported.message = "Target queue does not have a message at that position";
    if (context.options.formatter != Formatter::json) return complain(context, reported);
    if (!known) reported.message = "Failed to perform the operation: " + reported.message;
    context.err << shown_json(json::object{{"message", reported.message}, {"result", "error"}})
                << '\n';
    return reported.exit_code;
}

std::int64_t position_of(const CtlOptions& options) {
    const std::string& text = options.args[1];
    std::int64_t position = 0;
    // RabbitMQ also ignores what follows the number.
    (void)std::from_chars(text.data(), text.data() + text.size(), position);
    return position;
}

int run_quorum_peek(VerbContext& context) {
    const CtlOptions& options = context.options;
    const auto answer = request_of(context, {{"position", position_of(options)}});
    if (answer.has_error()) return complain_of_peek(context, answer.error());
    const json::array* const fields = answer->if_array();
    if (!fields) return complain(context, {"the broker's reply is malformed", kExitSoftware});
    if (options.formatter == Formatter::json) {
        std::map<std::string, json::value> sorted;
        for (const json::value& field : *fields) sorted[cell_text(field.at(0))] = field.at(1);
        json::object message;
        for (const auto& [key, value] : sorted) message[key] = value;
        return context.print_json(json::object{{"message", message}, {"result", "ok"}});
    }
    std::vector<std::vector<std::string>> rows;
    for (const json::value& field : *fields) {
        const json::array* const keys = field.at(1).if_array();
        const bool single = keys && keys->size() == 1;
        rows.push_back({shown_text(field.at(0)), shown_text(single ? keys->front() : field.at(1))});
    }
    print_boxed(context.out, {"keys", "values"}, rows);
    return 0;
}

ControlReply explain_reclaim(VerbContext& context, const ControlFailure& failure) {
    if (failure.status != 404) return failure;
    return ControlFailure{
        context.expand("Target queue was not found in virtual host '{vhost}'"), kExitUnavailable};
}

/// A node that is unknown or down has no replicas to add or remove.
ControlReply explain_resize(VerbContext& /*context*/, const ControlFailure& failure) {
    if (failure.status != 404) return failure;
    return json::value(json::array());
}

int run_grow(VerbContext& context) {
    return send_request(context, {{"vhost_pattern", ""}, {"queue_pattern", ""}});
}

std::optional<ArgumentFault> check_membership(const CtlOptions& options) {
    const std::string membership = options.value_or("membership", "promotable");
    if (membership == "promotable" || membership == "voter") return std::nullopt;
    return ArgumentFault{
        "--membership takes promotable or voter: every replica votes once it has caught up"};
}

int print_resized(VerbContext& context, json::array& all) {
    json::array rows;
    for (const json::value& row : all)
        if (!context.options.has("errors-only") || row.at("result") != "ok") rows.push_back(row);
    return context.print_table(rows, "vhost name size result");
}

std::optional<ArgumentFault> check_strategy(const CtlOptions& options) {
    const std::string& strategy = options.args[1];
    if (strategy == "all" || strategy == "even") return check_membership(options);
    return ArgumentFault{fmt::format("\"strategy '{}' is not recognised.\"", strategy)};
}

std::optional<ArgumentFault> check_position(const CtlOptions& options) {
    if (position_of(options) >= 1) return std::nullopt;
    return ArgumentFault{"\"position value must be a positive integer\""};
}

constexpr CtlVerb kQuorumVerbs[] = {
    {{"quorum_status", "[--vhost <vhost>] <queue>", 1, 1},
     {VerbGroup::replicas, "Shows the leader and the followers of a replicated queue", "jobs"},
     "Status of quorum queue {0} on node {node} ...",
     {.route = "GET /queues/quorum/{vhost}/{0}/status",
      .print_list = print_quorum_status,
      .explain = explain_replicas}},
    {{"peek", "[--vhost <vhost>] <queue> <position>", 2, 2},
     {VerbGroup::replicas, "Shows the message at a position of a replicated queue", "jobs 1"},
     "Peeking at quorum queue {0} at position {1} on node {node} ...",
     {.route = "POST /ctl/queues/{vhost}/{0}/peek",
      .run = run_quorum_peek,
      .check = check_position,
      .explain = explain_replicas}},
    {{"rebalance",
      "< all | classic | quorum | stream > [--vhost-pattern <pattern>] [--queue-pattern <pattern>]",
      1,
      1,
      "vhost-pattern queue-pattern"},
     {VerbGroup::replicas, "Spreads the leaders of queues evenly over the nodes", "all"},
     "",
     {.route = "POST /ctl/rebalance",
      .sends = "type=0 --vhost-pattern --queue-pattern",
      .print_list = print_leader_counts,
      .run = run_rebalance}},
    {{"add_member", "[--vhost <vhost>] <queue> <node>", 2, 2, "membership"},
     {VerbGroup::replicas, "Adds a replica of a queue on a node", "jobs rabbit@mq3"},
     "Adding a replica for queue {0} on node {1}...",
     {.route = "POST /queues/quorum/{vhost}/{0}/replicas/add",
      .sends = "node=1",
      .check = check_membership,
      .explain = explain_replicas}},
    {{"delete_member", "[--vhost <vhost>] <queue> <node>", 2, 2},
     {VerbGroup::replicas, "Removes a queue's replica from a node", "jobs rabbit@mq3"},
     "Removing a replica of queue {0} on node {1}...",
     {.route = "DELETE /queues/quorum/{vhost}/{0}/replicas/delete",
      .sends = "node=1",
      .explain = explain_replicas}},
    {{"grow",
      "<node> <all | even> [--vhost-pattern <pattern>] [--queue-pattern <pattern>]",
      2,
      2,
      "vhost-pattern queue-pattern errors-only membership"},
     {VerbGroup::replicas, "Adds replicas of all matching queues on a node", "rabbit@mq3 all"},
     "Growing {1} quorum queues on {0}...",
     {.route = "POST /queues/quorum/replicas/on/{0}/grow",
      .sends = "strategy=1 --vhost-pattern --queue-pattern",
      .print_list = print_resized,
      .run = run_grow,
      .check = check_strategy,
      .explain = explain_resize}},
    {{"shrink", "<node> [--errors-only]", 1, 1, "errors-only"},
     {VerbGroup::replicas, "Removes all replicas from a node", "rabbit@mq3"},
     "Shrinking quorum queues on {0}...",
     {.route = "DELETE /queues/quorum/replicas/on/{0}/shrink",
      .print_list = print_resized,
      .explain = explain_resize}},
    {{"reclaim_quorum_memory", "[--vhost <vhost>] <quorum queue>", 1, 1},
     {VerbGroup::replicas,
      "Makes all replicas of a quorum queue truncate their log in memory",
      "jobs"},
     "Will flush Raft WAL of quorum queue {0} ...",
     {.route = "DELETE /ctl/queues/{vhost}/{0}/log", .explain = explain_reclaim}},
};

}  // namespace

ControlReply explain_replicas(VerbContext& /*context*/, const ControlFailure& failure) {
    return ControlFailure{failure.status == 404 ? "not_found" : failure.message, kExitUnavailable};
}

std::span<const CtlVerb> quorum_verbs() { return kQuorumVerbs; }

}  // namespace lvt::broker
