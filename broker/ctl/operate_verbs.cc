// Verbs that act on what the broker has and on the broker itself.
#include "broker/config/values.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/parse_number.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <filesystem>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// Connections named in one request.
constexpr std::size_t kClosesPerRequest = 500;

/// What the verb came to, in words.
int print_outcome(VerbContext& context, const std::string& text) {
    return context.wants_json() ? context.print_result(json::value(text)) : context.print(text);
}

int print_trace(VerbContext& context, json::value&) {
    return print_outcome(context, context.expand(context.verb.action.outcome));
}

int run_delete_queue(VerbContext& context) {
    const bool if_empty = context.options.has("if-empty");
    const bool if_unused = context.options.has("if-unused");
    context.banner(fmt::format(
        "{} {}{}{}...",
        context.expand("Deleting queue '{0}' on vhost '{vhost}'"),
        if_empty ? "if queue is empty " : "",
        if_empty && if_unused ? "and " : "",
        if_unused ? "if queue is unused " : ""));
    return send_request(context);
}

ControlReply explain_purge(VerbContext& context, const ControlFailure& failure) {
    if (failure.status != 404) return failure;
    return ControlFailure{"not_found", compatibility_of(context).purge_unknown_queue_exit_code};
}

ControlReply explain_queue_deletion(VerbContext& context, const ControlFailure& failure) {
    if (failure.status == 404) return ControlFailure{"Queue not found", kExitUsage};
    if (failure.status != 409) return failure;
    return ControlFailure{
        failure.message, compatibility_of(context).delete_queue_condition_exit_code};
}

int run_close_connection(VerbContext& context) {
    const std::vector<std::string>& args = context.options.args;
    return send_request(
        context, {{"pids", json::array{json::value(args[0])}}, {"reason", args[1]}});
}

std::optional<ArgumentFault> check_close_all(const CtlOptions& options) {
    return check_counts(options, "limit per-connection-delay");
}

/// Closes the connections whose `column` has the value, or all of this node with --global.
int close_matching(VerbContext& context, const char* column, const std::string& value) {
    const CtlOptions& options = context.options;
    const auto limit = static_cast<std::size_t>(count_option(options, "limit"));
    const std::int64_t delay_ms = count_option(options, "per-connection-delay");
    // As in RabbitMQ, --global means every virtual host of this node, not every node.
    const bool global = options.has("global");
    const auto rows = context.ask(
        "POST /ctl/list/connections", {{"columns", json::array{"pid", column}}, {"local", global}});
    if (rows.has_error()) return complain(context, rows.error());
    json::array pids;
    for (const json::value& row : rows->as_array())
        if ((limit == 0 || pids.size() < limit) && (global || cell_text(row.at(column)) == value))
            pids.push_back(row.at("pid"));
    const std::size_t at_once = delay_ms > 0 ? 1 : kClosesPerRequest;
    for (std::size_t first = 0; first < pids.size(); first += at_once) {
        if (first > 0 && delay_ms > 0) ::poll(nullptr, 0, static_cast<int>(delay_ms));
        const json::array batch(
            pids.begin() + first, pids.begin() + std::min(first + at_once, pids.size()));
        const auto closed = context.ask(
            "DELETE /ctl/connections", {{"pids", batch}, {"reason", options.args.back()}});
        if (closed.has_error()) return complain(context, closed.error());
    }
    return print_outcome(context, fmt::format("Closed {} connections", pids.size()));
}

int run_close_all_connections(VerbContext& context) {
    const std::int64_t limit = count_option(context.options, "limit");
    if (context.options.has("global"))
        context.banner(context.expand(
            "Closing all connections to node {node} (across all vhosts), reason: {0}..."));
    else
        context.banner(
            "Closing " + (limit > 0 ? std::to_string(limit) : "all") +
            context.expand(" connections in vhost {vhost}, reason: {0}..."));
    if (const auto fault = context.options.vhost_given ? fault_of_vhost(context) : std::nullopt)
        return complain(context, *fault);
    return close_matching(context, "vhost", context.options.vhost);
}

int run_close_user_connections(VerbContext& context) {
    return close_matching(context, "user", context.options.args.front());
}

/// Prints the queues that the broker's report lists under `key`, if there are any.
void print_backup_gaps(
    VerbContext& context, const json::object& report, std::string_view key,
    std::string_view heading) {
    const json::value* const queues = report.if_contains(key);
    if (queues == nullptr || !queues->is_array() || queues->get_array().empty()) return;
    context.out << heading << '\n';
    for (const json::value& queue : queues->get_array())
        context.out << "  queue " << shown_json(queue.at("name")) << " in vhost "
                    << shown_json(queue.at("vhost")) << '\n';
}

int run_backup(VerbContext& context) {
    // Where this program stands, not the broker.
    const std::filesystem::path target = std::filesystem::absolute(context.options.args.front());
    context.banner(
        fmt::format("Copying the data of node {} to {} ...", context.node, target.string()));
    json::object args{{"directory", target.lexically_normal().string()}};
    if (context.options.has("allow-incomplete")) args["allow_incomplete"] = true;
    const auto answer = context.ask("POST /ctl/backup", args, kNoTimeout);
    if (answer.has_error()) return complain(context, answer.error());
    if (!answer->is_object()) return finish(context);
    json::object report = answer->get_object();
    if (context.wants_json()) {
        report["node"] = context.node;
        report["result"] = "ok";
        return context.print_json(report);
    }
    const std::string messages =
        fmt::format(" with {} message(s)", count_field(report, "messages"));
    if (report.contains("bytes"))
        context.banner(fmt::format(
            "Saved the definitions and {} queue(s){}, in {:.1f} MB. `leveret verify` lists them.",
            count_field(report, "queues"),
            report.contains("messages") ? messages : "",
            static_cast<double>(count_field(report, "bytes")) / 1e6));
    if (report["definitions_complete"] == json::value(false))
        context.out << "The backup may lack recent changes of definitions.\n";
    print_backup_gaps(
        context, report, "missing_queues", "The messages of these queues are on other nodes:");
    print_backup_gaps(
        context, report, "incomplete_queues", "These queues may lack confirmed messages:");
    return 0;
}

/// "absolute SIZE" or "FRACTION", "SIZE" or "mem_relative FRACTION".
struct Threshold {
    std::optional<double> fraction;
    std::uint64_t bytes = 0;
};

const ArgumentFault kBadArgument{"Bad argument.", kExitData};

boost::system::result<Threshold, ArgumentFault> threshold_of(
    const CtlOptions& options, bool memory) {
    const std::string_view keyword = memory ? "absolute" : "mem_relative";
    const bool named = options.args.front() == keyword;
    if (named && options.args.size() < 2) return ArgumentFault{"not enough arguments."};
    if (!named && options.args.size() > 1) return ArgumentFault{"too many arguments."};
    const std::string& value = options.args[named ? 1 : 0];
    Threshold threshold;
    if (memory == named) {
        if (!parse_information_size(value, threshold.bytes).empty()) return kBadArgument;
        return threshold;
    }
    const std::optional<double> fraction = parse_number<double>(value);
    if (!fraction) return kBadArgument;
    if (memory && (*fraction < 0 || *fraction > 1))
        return ArgumentFault{
            "Bad argument: The threshold should be a fraction between 0.0 and 1.0", kExitData};
    if (!(*fraction >= 0 && *fraction < 1e6)) return kBadArgument;
    threshold.fraction = *fraction;
    return threshold;
}

template <bool Memory>
std::optional<ArgumentFault> check_threshold(const CtlOptions& options) {
    const auto threshold = threshold_of(options, Memory);
    return threshold.has_error() ? std::optional(threshold.error()) : std::nullopt;
}

template <bool Memory>
int run_set_threshold(VerbContext& context) {
    const Threshold threshold = *threshold_of(context.options, Memory);
    const char* const share = Memory ? "" : " times the total RAM";
    context.banner(fmt::format(
        "Setting {} on {} to {}{} ...",
        Memory ? "memory threshold" : "disk free limit",
        context.node,
        context.options.args.back(),
        threshold.fraction ? share : " bytes"));
    if (threshold.fraction) return send_request(context, {{"fraction", *threshold.fraction}});
    return send_request(context, {{"bytes", threshold.bytes}});
}

int run_list_hashes(VerbContext& context) {
    if (!context.wants_json()) return context.print("[sha512,sha256,md5]");
    return context.print_result(json::array{"sha512", "sha256", "md5"});
}

constexpr CtlVerb kOperateVerbs[] = {
    {{"purge_queue", "<queue>", 1, 1},
     {VerbGroup::queues, "Deletes the ready messages of a queue", "jobs"},
     "Purging queue '{0}' in vhost '{vhost}' ...",
     {.route = "DELETE /ctl/queues/{vhost}/{0}/contents", .explain = explain_purge}},
    {{"delete_queue",
      "<queue_name> [--if-empty|-e] [--if-unused|-u]",
      1,
      1,
      "if-empty if-unused force"},
     {VerbGroup::queues, "Deletes a queue", "jobs --if-empty"},
     "",
     {.route = "DELETE /ctl/queues/{vhost}/{0}",
      .sends = "--if-empty --if-unused",
      .outcome = "Queue was successfully deleted with {reply} ready messages",
      .run = run_delete_queue,
      .explain = explain_queue_deletion}},
    {{"close_connection", "<connection pid> <explanation>", 2, 2},
     {VerbGroup::clients,
      "Closes a connection, given its column pid",
      "'<rabbit@mq1.1.42.0>' 'It is stuck'"},
     "Closing connection {0}, reason: {1}...",
     {.route = "DELETE /ctl/connections", .run = run_close_connection}},
    {{"close_all_connections",
      "[--vhost <vhost> --limit <limit>] [-n <node> --global] [--per-connection-delay <delay>] "
      "<explanation>",
      1,
      1,
      "global limit per-connection-delay"},
     {VerbGroup::clients,
      "Closes all connections to a virtual host, or to this node",
      "--vhost shop Maintenance"},
     "",
     {.run = run_close_all_connections, .check = check_close_all}},
    {{"close_all_user_connections", "<username> <explanation>", 2, 2},
     {VerbGroup::clients,
      "Closes all connections of a user, on all nodes",
      "worker 'The password has changed'"},
     "Closing connections of user {0}, reason: {1}...",
     {.run = run_close_user_connections}},
    {{"trace_on", "[--vhost <vhost>]"},
     {VerbGroup::queues, "Copies all messages to the exchange amq.rabbitmq.trace"},
     "Starting tracing for vhost \"{vhost}\" ...",
     {.route = "PUT /ctl/tracing/{vhost}",
      .outcome = "Trace enabled for vhost {vhost}",
      .print = print_trace}},
    {{"trace_off", "[--vhost <vhost>]"},
     {VerbGroup::queues, "Stops copying messages to that exchange"},
     "Stopping tracing for vhost \"{vhost}\" ...",
     {.route = "DELETE /ctl/tracing/{vhost}",
      .outcome = "Trace disabled for vhost {vhost}",
      .print = print_trace}},
    {{"set_vm_memory_high_watermark", "<fraction> | absolute <value>", 1, 2},
     {VerbGroup::node, "Sets the memory limit of this node until it stops", "absolute 1GB"},
     "",
     {.route = "PUT /ctl/limits/memory",
      .run = run_set_threshold<true>,
      .check = check_threshold<true>}},
    {{"set_disk_free_limit", "<disk_limit> | mem_relative <fraction>", 1, 2},
     {VerbGroup::node, "Sets the free disk space that this node needs, until it stops", "2GB"},
     "",
     {.route = "PUT /ctl/limits/disk",
      .run = run_set_threshold<false>,
      .check = check_threshold<false>}},
    {{"backup", "<directory> [--allow-incomplete]", 1, 1, "allow-incomplete"},
     {VerbGroup::data,
      "Copies the data of a running node; `leveret verify` checks the copy",
      "/var/lib/leveret-backups/monday"},
     "",
     {.run = run_backup}},
    {{"stop_app"},
     {VerbGroup::node, "Closes all connections and ports, while the process keeps running"},
     "Stopping rabbit application on node {node} ...",
     {.route = "DELETE /ctl/app", .app = App::any}},
    {{"start_app"},
     {VerbGroup::node, "Accepts clients again after stop_app"},
     "Starting node {node} ...",
     {.route = "PUT /ctl/app", .app = App::any}},
    {{"list_hashes"},
     {VerbGroup::other, "Lists the hashes of the encoding commands"},
     "Listing supported hash algorithms ...",
     {.run = run_list_hashes, .app = App::any}},
};

}  // namespace

std::span<const CtlVerb> operate_verbs() { return kOperateVerbs; }

}  // namespace lvt::broker
