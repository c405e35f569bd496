// Verbs about the cluster.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <poll.h>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr Milliseconds kLookInterval{20};

void print_names(std::ostream& out, std::string_view heading, const json::value& names) {
    out << '\n' << heading << "\n\n";
    if (!names.is_array() || names.get_array().empty()) {
        out << "(none)\n";
        return;
    }
    for (const json::value& name : names.get_array()) out << cell_text(name) << '\n';
}

int run_cluster_status(VerbContext& context) {
    context.banner(fmt::format("Cluster status of node {} ...", context.node));
    const auto answer = context.client.ask("cluster_status", {}, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    if (context.options.formatter == Formatter::json || !answer->is_object()) {
        context.out << json::serialize(*answer) << '\n';
        return 0;
    }
    const json::object& status = answer->get_object();
    context.out << "Basics\n\nCluster name: " << cell_text(status.at("cluster_name")) << '\n';
    print_names(context.out, "Disk Nodes", status.at("disk_nodes"));
    print_names(context.out, "Running Nodes", status.at("running_nodes"));
    context.out << "\nVersions\n\n";
    for (const auto& [node, version] : status.at("versions").as_object())
        context.out << std::string(node) << ": "
                    << cell_text(version.as_object().at("rabbitmq_name")) << ' '
                    << cell_text(version.as_object().at("rabbitmq_version")) << '\n';
    context.out << "\nMaintenance status\n\n";
    for (const auto& [node, state] : status.at("maintenance_status").as_object())
        context.out << "Node: " << std::string(node) << ", status: " << cell_text(state) << '\n';
    context.out << "\nAlarms\n\n";
    const json::array& alarms = status.at("alarms").as_array();
    if (alarms.empty()) context.out << "(none)\n";
    for (const json::value& alarm : alarms)
        context.out << (cell_text(alarm.as_object().at("resource")) == "memory"
                            ? "Memory alarm on node "
                            : "Free disk space alarm on node ")
                    << cell_text(alarm.as_object().at("node")) << '\n';
    context.out << "\nNetwork Partitions\n\n(none)\n\nListeners\n\n";
    for (const auto& [node, listeners] : status.at("listeners").as_object())
        for (const json::value& row : listeners.as_array()) {
            const json::object& one = row.as_object();
            context.out << fmt::format(
                "Node: {}, interface: {}, port: {}, protocol: {}, purpose: {}\n",
                std::string(node),
                cell_text(one.at("interface")),
                cell_text(one.at("port")),
                cell_text(one.at("protocol")),
                cell_text(one.at("purpose")));
        }
    return 0;
}

int run_discover_peers(VerbContext& context) {
    context.banner("Discovering peers nodes ...");
    const auto answer = context.client.ask("discover_peers", {}, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    if (context.options.formatter == Formatter::json) {
        context.out << json::serialize(*answer) << '\n';
        return 0;
    }
    if (!answer->is_array() || answer->get_array().empty())
        context.out << "No peers discovered\n";
    else
        for (const json::value& name : answer->get_array()) context.out << cell_text(name) << '\n';
    return 0;
}

/// Some of rabbitmqctl's texts begin with "Error: " themselves.
int refused(VerbContext& context, const ControlFailure& failure) {
    if (!failure.message.starts_with("Error: ")) return complain(context, failure);
    context.err << failure.message << '\n';
    return failure.exit_code;
}

/// forget_cluster_node, forget_cluster and leave_cluster change the members of the cluster.
int run_cluster_change(VerbContext& context) {
    const CtlOptions& options = context.options;
    json::object args;
    if (!options.args.empty()) args["node"] = options.args.front();
    if (options.has("give-up-messages")) args["give_up_messages"] = true;
    if (options.verb == "forget_cluster")
        context.banner(fmt::format("Declaring cluster {} dead ...", options.args.front()));
    else if (options.verb == "forget_cluster_node")
        context.banner(fmt::format("Removing node {} from the cluster", options.args.front()));
    else
        context.banner(fmt::format("Node {} leaves its cluster ...", context.node));
    const auto answer = context.client.ask(options.verb, args, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return refused(context, answer.error());
    if (answer->is_string()) {
        print_message(context.out, std::string(answer->get_string()), options);
        return 0;
    }
    return finish(context);
}

/// The broker ends and begins anew within its process; what comes next shall find it.
bool await_restart(VerbContext& context) {
    const json::value before = context.status["instance"];
    const auto limit = context.timeout(kDefaultTimeout);
    for (Milliseconds waited{0}; !limit || waited < *limit; waited += kLookInterval) {
        Result<ControlClient> client = ControlClient::connect(context.options.data_dir);
        if (client.has_value()) {
            const auto status = client->ask("status", {}, kDefaultTimeout);
            const json::object* const now = status.has_value() ? status->if_object() : nullptr;
            if (now && now->contains("instance") && now->at("instance") != before) return true;
        }
        ::poll(nullptr, 0, static_cast<int>(kLookInterval.count()));
    }
    return false;
}

int run_reset(VerbContext& context) {
    const bool force = context.options.verb == "force_reset";
    context.banner(
        fmt::format("{} node {} ...", force ? "Forcefully resetting" : "Resetting", context.node));
    const auto answer =
        context.client.ask(context.options.verb, {}, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return refused(context, answer.error());
    if (!await_restart(context))
        return complain(context, {"the broker has not restarted after its reset", kExitTimeout});
    return finish(context);
}

void print_recovery(std::ostream& out, const json::object& report) {
    const auto names_of = [&](std::string_view key) {
        json::array names;
        for (const json::value& queue : report.at(key).as_array())
            names.push_back(queue.at("readable_name"));
        return names;
    };
    out << fmt::format(
        "Old cluster: {}\n"
        "Replicated queues with the messages that this node has: {}\n"
        "Queues of this node that were not replicated: {}\n\n"
        "Messages and definitions that only the other nodes had stored are missing, even if they\n"
        "were confirmed. Recently acknowledged messages may be delivered again.\n",
        cell_text(report.at("old_cluster_id")),
        cell_text(report.at("replicated_queues")),
        cell_text(report.at("local_queues")));
    print_names(
        out, "Incomplete, because this node had no full replica", names_of("incomplete_queues"));
    print_names(out, "Empty, because only other nodes had them", names_of("missing_queues"));
    print_names(out, "Lost nodes (reset them before they run again)", report.at("lost_nodes"));
    print_names(out, "Other survivors (back them up, then reset)", report.at("other_survivors"));
}

/// Starts the app of the restarted broker and waits until it accepts clients.
std::optional<ControlFailure> start_recovered(VerbContext& context) {
    if (!await_restart(context))
        return ControlFailure{"the broker has not restarted yet; see its log", kExitTimeout};
    Result<ControlClient> client = ControlClient::connect(context.options.data_dir);
    if (client.has_error()) return ControlFailure{client.error().message, kExitUnavailable};
    for (const char* const verb : {"start_app", "await_startup"}) {
        const auto answer = client->ask(verb, {}, context.timeout(kDefaultTimeout));
        if (answer.has_error()) return answer.error();
    }
    return std::nullopt;
}

int run_recover_cluster(VerbContext& context) {
    const bool report_only = context.options.has("report-only");
    context.banner(fmt::format(
        "{} node {} the only member of a new cluster ...",
        report_only ? "Reporting the effect of making" : "Making",
        context.node));
    json::object args;
    if (report_only) args["report_only"] = true;
    const auto report =
        context.client.ask("recover_cluster", args, context.timeout(kDefaultTimeout));
    if (report.has_error()) return refused(context, report.error());
    if (context.options.formatter == Formatter::json)
        context.out << json::serialize(*report) << '\n';
    else
        print_recovery(context.out, report->as_object());
    const auto failure = report_only ? std::nullopt : start_recovered(context);
    return failure ? complain(context, *failure) : 0;
}

int run_join_cluster(VerbContext& context) {
    const json::object args{{"node", context.options.args.front()}};
    const auto timeout = context.timeout(kDefaultTimeout);
    context.banner(
        fmt::format("Clustering node {} with {}", context.node, context.options.args.front()));
    auto answer = context.client.ask("join_cluster", args, timeout);
    if (answer.has_value() && answer->is_object() && answer->get_object().contains("reset_first")) {
        context.banner(
            "The node is alone and has no queues. It is reset, and takes the users and "
            "definitions of the cluster.");
        if (const auto reset = context.client.ask("reset", {}, timeout); reset.has_error())
            return refused(context, reset.error());
        if (!await_restart(context))
            return complain(
                context, {"the broker has not restarted after its reset", kExitTimeout});
        Result<ControlClient> client = ControlClient::connect(context.options.data_dir);
        if (client.has_error())
            return complain(context, {client.error().message, kExitUnavailable});
        answer = client->ask("join_cluster", args, timeout);
    }
    if (answer.has_error()) return refused(context, answer.error());
    if (!answer->is_string()) return finish(context);
    print_message(context.out, std::string(answer->get_string()), context.options);
    return 0;
}

std::optional<ArgumentFault> check_join(const CtlOptions& options) {
    if (options.has("ram") && options.has("disc"))
        return ArgumentFault{"Bad argument. The node type must be either disc or ram.", kExitData};
    if (options.has("ram"))
        return ArgumentFault{"Bad argument. There are no ram nodes.", kExitData};
    return std::nullopt;
}

constexpr std::string_view kJoinOptions[] = {"disc", "ram"};

constexpr std::string_view kLeaveOptions[] = {"give-up-messages"};

constexpr std::string_view kRecoverOptions[] = {"report-only"};

constexpr Verb kClusterVerbs[] = {
    {.name = "cluster_status",
     .help = "Displays the nodes of the cluster",
     .run = run_cluster_status,
     .without_app = true},
    {.name = "discover_peers",
     .help = "Performs peer discovery and lists discovered nodes, if any",
     .run = run_discover_peers,
     .without_app = true},
    {.name = "forget_cluster_node",
     .usage = "<existing_cluster_member_node>",
     .help = "Removes a node from the cluster",
     .args_min = 1,
     .args_max = 1,
     .run = run_cluster_change},
    {.name = "forget_cluster",
     .usage = "<cluster_id>",
     .help = "Declares a cluster permanently lost, so that new nodes stop waiting for it",
     .args_min = 1,
     .args_max = 1,
     .run = run_cluster_change,
     .without_app = true},
    {.name = "join_cluster",
     .usage = "[--disc] <existing_cluster_member>",
     .help = "Instructs the node to become a member of the cluster that the specified node is in",
     .args_min = 1,
     .args_max = 1,
     .run = run_join_cluster,
     .options = kJoinOptions,
     .check = check_join,
     .without_app = true,
     .wants_app_stopped = true},
    {.name = "leave_cluster",
     .usage = "[--give-up-messages]",
     .help = "Removes this node from its cluster; it then accepts no clients",
     .run = run_cluster_change,
     .options = kLeaveOptions,
     .without_app = true},
    {.name = "recover_cluster",
     .usage = "[--report-only]",
     .help =
         "After the loss of a majority, makes this node a new cluster with the data that it has",
     .run = run_recover_cluster,
     .options = kRecoverOptions,
     .without_app = true},
    {.name = "reset",
     .help = "Instructs a RabbitMQ node to leave the cluster and return to its virgin state",
     .run = run_reset,
     .without_app = true,
     .wants_app_stopped = true},
    {.name = "force_reset",
     .help = "Forcefully returns a RabbitMQ node to its virgin state",
     .run = run_reset,
     .without_app = true,
     .wants_app_stopped = true},
};

}  // namespace

std::span<const Verb> cluster_verbs() { return kClusterVerbs; }

}  // namespace lvt::broker
