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
            if (cells.size() == 1) titles.push_back(cell_text(pair.at(0)));
            line.push_back(cell_text(pair.at(1)));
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
    context.err << json::serialize(json::object{{"message", reported.message}, {"result", "error"}})
                << '\n';
    return reported.exit_code;
}

int run_quorum_peek(VerbContext& context) {
    const CtlOptions& options = context.options;
    const json::object args{
        {"vhost", options.vhost},
        {"queue", options.args[0]},
        {"position", std::strtoull(options.args[1].c_str(), nullptr, 10)}};
    const auto answer = context.ask("peek", args);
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
        rows.push_back({cell_text(field.at(0)), cell_text(single ? keys->front() : field.at(1))});
    }
    print_boxed(context.out, {"keys", "values"}, rows);
    return 0;
}

int run_reclaim(VerbContext& context) {
    const CtlOptions& options = context.options;
    const auto answer = context.ask(
        "reclaim_quorum_memory", {{"vhost", options.vhost}, {"queue", options.args[0]}});
    if (!answer.has_error()) return finish(context);
    ControlFailure reported = answer.error();
    if (reported.message == "not_found")
        reported.message =
            fmt::format("Target queue was not found in virtual host '{}'", options.vhost);
    return complain(context, reported);
}

int print_resized(VerbContext& context, json::array& all) {
    json::array rows;
    for (const json::value& row : all)
        if (!context.options.has("errors-only") || row.at("result") != "ok") rows.push_back(row);
    return context.print_table(rows, "vhost name size result");
}

std::optional<ArgumentFault> check_strategy(const CtlOptions& options) {
    const std::string& strategy = options.args[1];
    if (strategy == "all" || strategy == "even") return std::nullopt;
    return ArgumentFault{fmt::format("\"strategy '{}' is not recognised.\"", strategy)};
}

std::optional<ArgumentFault> check_position(const CtlOptions& options) {
    const std::string& text = options.args[1];
    std::int64_t position = 0;
    // RabbitMQ also ignores what follows the number.
    (void)std::from_chars(text.data(), text.data() + text.size(), position);
    if (position >= 1) return std::nullopt;
    return ArgumentFault{"\"position value must be a positive integer\""};
}

constexpr CtlVerb kQuorumVerbs[] = {
    {{"quorum_status", "[--vhost <vhost>] <queue>", 1, 1},
     {VerbGroup::replicas, "Shows the leader and the followers of a replicated queue", "jobs"},
     "Status of quorum queue {0} on node {node} ...",
     {.sends = "vhost queue", .print_list = print_quorum_status}},
    {{"peek", "[--vhost <vhost>] <queue> <position>", 2, 2},
     {VerbGroup::replicas, "Shows the message at a position of a replicated queue", "jobs 1"},
     "Peeking at quorum queue {0} at position {1} on node {node} ...",
     {.run = run_quorum_peek, .check = check_position}},
    {{"rebalance",
      "< all | classic | quorum | stream > [--vhost-pattern <pattern>] [--queue-pattern <pattern>]",
      1,
      1,
      "vhost-pattern queue-pattern"},
     {VerbGroup::replicas, "Spreads the leaders of queues evenly over the nodes", "all"},
     "",
     {.sends = "type --vhost-pattern --queue-pattern",
      .print_list = print_leader_counts,
      .run = run_rebalance}},
    {{"add_member", "[--vhost <vhost>] <queue> <node>", 2, 2},
     {VerbGroup::replicas, "Adds a replica of a queue on a node", "jobs rabbit@mq3"},
     "Adding a replica for queue {0} on node {1}...",
     {.sends = "vhost queue node"}},
    {{"delete_member", "[--vhost <vhost>] <queue> <node>", 2, 2},
     {VerbGroup::replicas, "Removes a queue's replica from a node", "jobs rabbit@mq3"},
     "Removing a replica of queue {0} on node {1}...",
     {.sends = "vhost queue node"}},
    {{"grow",
      "<node> <all | even> [--vhost-pattern <pattern>] [--queue-pattern <pattern>]",
      2,
      2,
      "vhost-pattern queue-pattern errors-only"},
     {VerbGroup::replicas, "Adds replicas of all matching queues on a node", "rabbit@mq3 all"},
     "Growing {1} quorum queues on {0}...",
     {.sends = "node strategy --vhost-pattern --queue-pattern",
      .print_list = print_resized,
      .check = check_strategy}},
    {{"shrink", "<node> [--errors-only]", 1, 1, "errors-only"},
     {VerbGroup::replicas, "Removes all replicas from a node", "rabbit@mq3"},
     "Shrinking quorum queues on {0}...",
     {.sends = "node", .print_list = print_resized}},
    {{"reclaim_quorum_memory", "[--vhost <vhost>] <quorum queue>", 1, 1},
     {VerbGroup::replicas,
      "Makes all replicas of a quorum queue truncate their log in memory",
      "jobs"},
     "Will flush Raft WAL of quorum queue {0} ...",
     {.run = run_reclaim}},
};

}  // namespace

std::span<const CtlVerb> quorum_verbs() { return kQuorumVerbs; }

}  // namespace lvt::broker
