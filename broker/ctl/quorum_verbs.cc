// Verbs of rabbitmq-queues.
#include "broker/ctl/boxed_table.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <boost/json/array.hpp>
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
constexpr std::string_view kChangeColumns[] = {"vhost", "name", "size", "result"};
constexpr std::string_view kPatternOptions[] = {"vhost-pattern", "queue-pattern"};
constexpr std::string_view kGrowOptions[] = {"vhost-pattern", "queue-pattern", "errors-only"};
constexpr std::string_view kShrinkOptions[] = {"errors-only"};
constexpr std::string_view kRebalanced[] = {"all", "classic", "quorum", "stream"};

int not_understood(VerbContext& context) {
    return complain(context, {"the broker's reply is malformed", kExitSoftware});
}

json::object args_of_queue(const CtlOptions& options) {
    return {{"vhost", options.vhost}, {"queue", options.args.front()}};
}

void add_patterns(json::object& args, const CtlOptions& options) {
    for (const auto& [option, key] :
         {std::pair("vhost-pattern", "vhost_pattern"), std::pair("queue-pattern", "queue_pattern")})
        if (options.has(option)) args[key] = options.given.at(option);
}

/// Formats an array as an Erlang tuple, such as {nodedown,rabbit@h}.
std::string term_text(const json::value& value) {
    const json::array* const parts = value.if_array();
    if (!parts) return cell_text(value);
    std::string out;
    for (const json::value& part : *parts)
        out.append(out.empty() ? "{" : ",").append(cell_text(part));
    return out + "}";
}

int run_quorum_status(VerbContext& context) {
    const CtlOptions& options = context.options;
    context.banner(fmt::format(
        "Status of quorum queue {} on node {} ...", options.args.front(), context.node));
    const auto answer = context.client.ask(
        "quorum_status", args_of_queue(options), context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    const json::array* const members = answer->if_array();
    if (!members) return not_understood(context);
    const std::vector<std::string> titles(std::begin(kStatusTitles), std::end(kStatusTitles));
    if (options.formatter != Formatter::table) {
        print_rows(context.out, *members, titles, options);
        return 0;
    }
    std::vector<std::vector<std::string>> rows;
    for (const json::value& member : *members) {
        std::vector<std::string>& row = rows.emplace_back();
        for (const std::string& title : titles) {
            const json::object* const fields = member.if_object();
            const json::value* const cell = fields ? fields->if_contains(title) : nullptr;
            row.push_back(cell ? term_text(*cell) : "");
        }
    }
    print_boxed(context.out, titles, rows);
    return 0;
}

/// Prints rows of [KEY, VALUE] pairs. All rows must have the same keys.
void print_pairs(std::ostream& out, const json::array& rows) {
    std::vector<std::string> titles;
    std::vector<std::vector<std::string>> cells;
    for (const json::value& row : rows) {
        std::vector<std::string>& line = cells.emplace_back();
        for (const json::value& pair : row.as_array()) {
            if (cells.size() == 1) titles.push_back(cell_text(pair.at(0)));
            line.push_back(cell_text(pair.at(1)));
        }
    }
    print_boxed(out, titles, cells);
}

int run_rebalance(VerbContext& context) {
    const CtlOptions& options = context.options;
    const std::string& type = options.args.front();
    if (std::ranges::find(kRebalanced, type) == std::end(kRebalanced))
        return complain(
            context,
            {fmt::format(
                 "type {} is not supported. Try one of all, classic, quorum, stream.", type),
             kExitUnavailable});
    context.banner(fmt::format("Re-balancing leaders of {} queues...", type));
    json::object args{{"type", type}};
    add_patterns(args, options);
    const auto answer = context.client.ask("rebalance", args, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    const json::array* const nodes = answer->if_array();
    if (!nodes) return not_understood(context);
    if (options.formatter == Formatter::json)
        context.out << json::serialize(json::object{
                           {"node", context.node}, {"result", "ok"}, {"value", *nodes}})
                    << '\n';
    else
        print_pairs(context.out, *nodes);
    return 0;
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
    context.banner(fmt::format(
        "Peeking at quorum queue {} at position {} on node {} ...",
        options.args[0],
        options.args[1],
        context.node));
    json::object args = args_of_queue(options);
    args["position"] = std::strtoull(options.args[1].c_str(), nullptr, 10);
    const auto answer = context.client.ask("peek", args, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain_of_peek(context, answer.error());
    const json::array* const fields = answer->if_array();
    if (!fields) return not_understood(context);
    if (options.formatter == Formatter::json) {
        std::map<std::string, json::value> sorted;
        for (const json::value& field : *fields) sorted[cell_text(field.at(0))] = field.at(1);
        json::object message;
        for (const auto& [key, value] : sorted) message[key] = value;
        context.out << json::serialize(json::object{{"message", message}, {"result", "ok"}})
                    << '\n';
        return 0;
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

int run_member_change(VerbContext& context) {
    const CtlOptions& options = context.options;
    const bool adds = options.verb == "add_member";
    context.banner(fmt::format(
        "{} queue {} on node {}...",
        adds ? "Adding a replica for" : "Removing a replica of",
        options.args[0],
        options.args[1]));
    json::object args = args_of_queue(options);
    args["node"] = options.args[1];
    const auto answer = context.client.ask(options.verb, args, context.timeout(kDefaultTimeout));
    return answer.has_error() ? complain(context, answer.error()) : finish(context);
}

int run_reclaim(VerbContext& context) {
    const CtlOptions& options = context.options;
    context.banner(fmt::format("Will flush Raft WAL of quorum queue {} ...", options.args.front()));
    const auto answer = context.client.ask(
        "reclaim_quorum_memory", args_of_queue(options), context.timeout(kDefaultTimeout));
    if (!answer.has_error()) return finish(context);
    ControlFailure reported = answer.error();
    if (reported.message == "not_found")
        reported.message =
            fmt::format("Target queue was not found in virtual host '{}'", options.vhost);
    return complain(context, reported);
}

/// Runs grow or shrink, and prints a row for each queue.
int run_resize(VerbContext& context) {
    const CtlOptions& options = context.options;
    json::object args{{"node", options.args.front()}};
    if (options.verb == "grow") {
        args["strategy"] = options.args[1];
        add_patterns(args, options);
        context.banner(
            fmt::format("Growing {} quorum queues on {}...", options.args[1], options.args[0]));
    } else {
        context.banner(fmt::format("Shrinking quorum queues on {}...", options.args.front()));
    }
    const auto answer = context.client.ask(options.verb, args, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    if (!answer->is_array()) return not_understood(context);
    json::array rows;
    for (const json::value& row : answer->get_array())
        if (!options.has("errors-only") || cell_text(row.at("result")) != "ok") rows.push_back(row);
    print_rows(context.out, rows, {std::begin(kChangeColumns), std::end(kChangeColumns)}, options);
    return 0;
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

constexpr Verb kQuorumVerbs[] = {
    {.name = "quorum_status",
     .usage = "[--vhost <vhost>] <queue>",
     .help = "Displays quorum status of a quorum queue",
     .args_min = 1,
     .args_max = 1,
     .run = run_quorum_status},
    {.name = "peek",
     .usage = "[--vhost <vhost>] <queue> <position>",
     .help = "Peeks at the given position of a quorum queue",
     .args_min = 2,
     .args_max = 2,
     .run = run_quorum_peek,
     .check = check_position},
    {.name = "rebalance",
     .usage = "< all | classic | quorum | stream > [--vhost-pattern <pattern>] [--queue-pattern "
              "<pattern>]",
     .help = "Re-balances leaders of replicated queues across up-and-running cluster nodes",
     .args_min = 1,
     .args_max = 1,
     .run = run_rebalance,
     .options = kPatternOptions},
    {.name = "add_member",
     .usage = "[--vhost <vhost>] <queue> <node>",
     .help = "Adds a quorum queue member (replica) on the given node.",
     .args_min = 2,
     .args_max = 2,
     .run = run_member_change},
    {.name = "delete_member",
     .usage = "[--vhost <vhost>] <queue> <node>",
     .help = "Removes a quorum queue member (replica) on the given node.",
     .args_min = 2,
     .args_max = 2,
     .run = run_member_change},
    {.name = "grow",
     .usage = "<node> <all | even> [--vhost-pattern <pattern>] [--queue-pattern <pattern>]",
     .help = "Grows quorum queue clusters by adding a member (replica) on the specified node for "
             "all matching queues",
     .args_min = 2,
     .args_max = 2,
     .run = run_resize,
     .options = kGrowOptions,
     .check = check_strategy},
    {.name = "shrink",
     .usage = "<node> [--errors-only]",
     .help = "Shrinks quorum queue clusters by removing any members (replicas) on the given node.",
     .args_min = 1,
     .args_max = 1,
     .run = run_resize,
     .options = kShrinkOptions},
    {.name = "reclaim_quorum_memory",
     .usage = "[--vhost <vhost>] <quorum queue>",
     .help = "Makes all replicas of a quorum queue truncate their log in memory",
     .args_min = 1,
     .args_max = 1,
     .run = run_reclaim},
};

}  // namespace

std::span<const Verb> quorum_verbs() { return kQuorumVerbs; }

}  // namespace lvt::broker
