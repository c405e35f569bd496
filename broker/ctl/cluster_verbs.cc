// Verbs about the cluster.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/json_fields.h"

#include <fmt/format.h>
#include <poll.h>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr Milliseconds kLookInterval{20};
/// Some of rabbitmqctl's texts begin with this themselves.
constexpr std::string_view kOwnHeading = "Error: ";

void print_names(std::ostream& out, std::string_view heading, const json::value& names) {
    out << '\n' << heading << "\n\n";
    if (!names.is_array() || names.get_array().empty()) {
        out << "(none)\n";
        return;
    }
    for (const json::value& name : names.get_array()) out << shown_text(name) << '\n';
}

int print_cluster_status(VerbContext& context, json::value& reply) {
    if (context.wants_json() || !reply.is_object()) return context.print_json(reply);
    const json::object& status = reply.get_object();
    context.out << "Basics\n\nCluster name: " << shown_text(status.at("cluster_name")) << '\n';
    if (const json::value* const own = json_field(reply, "leveret"))
        if (const std::string error = string_field(*own, "discovery_error"); !error.empty())
            context.out << "Peer discovery fails: " << error << '\n';
    print_names(context.out, "Disk Nodes", status.at("disk_nodes"));
    print_names(context.out, "Running Nodes", status.at("running_nodes"));
    context.out << "\nVersions\n\n";
    for (const auto& [node, version] : status.at("versions").as_object())
        context.out << std::string(node) << ": "
                    << shown_text(version.as_object().at("rabbitmq_name")) << ' '
                    << shown_text(version.as_object().at("rabbitmq_version")) << " on Leveret "
                    << shown_text(version.at("leveret_version")) << '\n';
    context.out << "\nMaintenance status\n\n";
    for (const auto& [node, state] : status.at("maintenance_status").as_object())
        context.out << "Node: " << std::string(node) << ", status: " << shown_text(state) << '\n';
    context.out << "\nAlarms\n\n";
    const json::array& alarms = status.at("alarms").as_array();
    if (alarms.empty()) context.out << "(none)\n";
    for (const json::value& alarm : alarms)
        context.out << (cell_text(alarm.as_object().at("resource")) == "memory"
                            ? "Memory alarm on node "
                            : "Free disk space alarm on node ")
                    << shown_text(alarm.as_object().at("node")) << '\n';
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

int print_peers(VerbContext& context, json::array& names) {
    if (context.wants_json()) return context.print_json(names);
    if (names.empty()) context.out << "No peers discovered\n";
    for (const json::value& name : names) context.out << shown_text(name) << '\n';
    return 0;
}

void warn_of_deleted_messages(VerbContext& context, const json::value& answer) {
    const json::object* const report = answer.if_object();
    if (const json::value* const lost = report ? report->if_contains("deleted_messages") : nullptr)
        context.err << "Warning: this has deleted messages: " << shown_text(*lost) << '\n';
}

int print_member_change(VerbContext& context, json::value& reply) {
    if (reply.is_string()) return context.print(cell_text(reply));
    warn_of_deleted_messages(context, reply);
    return finish(context);
}

/// The broker ends and begins anew within its process; what comes next shall find it.
bool await_restart(VerbContext& context) {
    const json::value before = context.status["instance"];
    const auto limit = context.timeout(kDefaultTimeout);
    for (Milliseconds waited{0}; !limit || waited < *limit; waited += kLookInterval) {
        const auto status = context.client.ask("GET /ctl/status", {}, kDefaultTimeout);
        if (status.has_value() && status->at("instance") != before) return true;
        ::poll(nullptr, 0, static_cast<int>(kLookInterval.count()));
    }
    return false;
}

int await_reset(VerbContext& context, json::value& reply) {
    warn_of_deleted_messages(context, reply);
    if (await_restart(context)) return finish(context);
    return complain(context, {"the broker has not restarted after its reset", kExitTimeout});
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
    LVT_TRY(context.ask("PUT /ctl/app"));
    return await_startup(context.client, context.options.timeout.value_or(kDefaultTimeout));
}

int run_recover_cluster(VerbContext& context) {
    const bool report_only = context.options.has("report-only");
    context.banner(fmt::format(
        "{} node {} the only member of a new cluster ...",
        report_only ? "Reporting the effect of making" : "Making",
        context.node));
    json::object args;
    if (report_only) args["report_only"] = true;
    const bool from_backup = context.options.has("from");
    if (from_backup) {
        // A relative path starts at this program's working directory, not at the broker's.
        const auto backup = std::filesystem::current_path() / context.options.given.at("from");
        args["backup"] = backup.lexically_normal().string();
    }

    const auto report = context.ask(
        from_backup ? "POST /ctl/cluster/restore" : "POST /ctl/cluster/recover",
        args,
        from_backup ? kNoTimeout : kDefaultTimeout);
    if (report.has_error()) return complain(context, report.error());
    if (context.wants_json())
        context.print_json(*report);
    else if (from_backup)
        context.out
            << (report_only ? "The backup is intact, and this node can restore it.\n"
                            : "The backup is restored. Blank nodes can join now.\n");
    else
        print_recovery(context.out, report->as_object());
    if (const auto* const old = report->as_object().if_contains("old_cluster_id");
        old != nullptr && from_backup && !context.wants_json())
        context.out << fmt::format(
            "The other members {} the empty cluster {}, and join the new one.\n",
            report_only ? "would leave" : "leave",
            cell_text(*old));
    if (!context.wants_json() && report->as_object().contains("has_gaps"))
        context.out << "The backup lacks messages of some queues. `leveret verify` lists them.\n";
    const auto failure = report_only ? std::nullopt : start_recovered(context);
    if (failure) return complain(context, *failure);
    const auto* const left = report->as_object().if_contains("unconfirmed_nodes");
    if (left == nullptr || left->as_array().empty()) return 0;
    return complain(
        context,
        {fmt::format(
             "the backup is restored, but these members have not confirmed that they leave the "
             "empty cluster: {}. "
             "On each that does not join, run stop_app, force_reset and start_app",
             cell_text(*left)),
         kExitUnavailable});
}

int run_join_cluster(VerbContext& context) {
    auto answer = request_of(context);
    if (answer.has_value() && answer->is_object() && answer->get_object().contains("reset_first")) {
        context.banner(
            "The node is alone and has no queues. It is reset, and takes the users and "
            "definitions of the cluster.");
        if (const auto reset = context.ask("POST /ctl/reset"); reset.has_error())
            return complain(context, reset.error());
        if (!await_restart(context))
            return complain(
                context, {"the broker has not restarted after its reset", kExitTimeout});
        answer = request_of(context);
    }
    if (answer.has_error()) return complain(context, answer.error());
    return print_member_change(context, *answer);
}

std::optional<ArgumentFault> check_join(const CtlOptions& options) {
    if (options.has("ram") && options.has("disc"))
        return ArgumentFault{"Bad argument. The node type must be either disc or ram.", kExitData};
    if (options.has("ram"))
        return ArgumentFault{"Bad argument. There are no ram nodes.", kExitData};
    return std::nullopt;
}

std::optional<ArgumentFault> check_forget(const CtlOptions& options) {
    if (!options.has("offline")) return std::nullopt;
    return ArgumentFault{
        "A member is removed only by a majority that runs. Without one, use recover_cluster."};
}

constexpr CtlVerb kClusterVerbs[] = {
    {{"cluster_status"},
     {VerbGroup::cluster, "Displays the nodes of the cluster"},
     "Cluster status of node {node} ...",
     {.route = "GET /ctl/cluster", .print = print_cluster_status, .app = App::any}},
    {{"discover_peers"},
     {VerbGroup::cluster, "Performs peer discovery and lists discovered nodes, if any"},
     "Discovering peers nodes ...",
     {.route = "GET /ctl/cluster/peers", .print_list = print_peers, .app = App::any}},
    {{"forget_cluster_node", "<existing_cluster_member_node>", 1, 1, "offline"},
     {VerbGroup::cluster, "Removes a node from the cluster", "rabbit@mq3"},
     "Removing node {0} from the cluster",
     {.route = "DELETE /ctl/cluster/members/{0}",
      .print = print_member_change,
      .check = check_forget,
      .bare_errors = kOwnHeading}},
    {{"forget_cluster", "<cluster_id>", 1, 1},
     {VerbGroup::cluster,
      "Declares a cluster permanently lost, so that new nodes stop waiting for it",
      "7c9e6679f1a04b52"},
     "Declaring cluster {0} dead ...",
     {.route = "DELETE /ctl/cluster/marks/{0}",
      .print = print_member_change,
      .app = App::any,
      .bare_errors = kOwnHeading}},
    {{"join_cluster", "[--disc] <existing_cluster_member>", 1, 1, "disc ram"},
     {VerbGroup::cluster,
      "Adds this node to the cluster of another; run stop_app first",
      "rabbit@mq1"},
     "Clustering node {node} with {0}",
     {.route = "POST /ctl/cluster/join/{0}",
      .run = run_join_cluster,
      .check = check_join,
      .app = App::stopped,
      .bare_errors = kOwnHeading}},
    {{"leave_cluster", "[--give-up-messages]", 0, 0, "give-up-messages"},
     {VerbGroup::cluster, "Removes this node from its cluster; it then accepts no clients"},
     "Node {node} leaves its cluster ...",
     {.route = "POST /ctl/cluster/leave",
      .sends = "--give-up-messages",
      .print = print_member_change,
      .app = App::any,
      .bare_errors = kOwnHeading}},
    {{"recover_cluster", "[--from <backup>] [--report-only]", 0, 0, "from report-only"},
     {VerbGroup::cluster,
      "Makes this node a new cluster, with its own data or with a backup",
      "--report-only"},
     "",
     {.run = run_recover_cluster, .app = App::any, .bare_errors = kOwnHeading}},
    {{"reset"},
     {VerbGroup::cluster, "Leaves the cluster and deletes this node's data; run stop_app first"},
     "Resetting node {node} ...",
     {.route = "POST /ctl/reset",
      .print = await_reset,
      .app = App::stopped,
      .bare_errors = kOwnHeading}},
    {{"force_reset"},
     {VerbGroup::cluster, "Deletes this node's data even if it cannot leave its cluster"},
     "Forcefully resetting node {node} ...",
     {.route = "POST /ctl/reset/forced",
      .print = await_reset,
      .app = App::stopped,
      .bare_errors = kOwnHeading}},
};

}  // namespace

std::span<const CtlVerb> cluster_verbs() { return kClusterVerbs; }

}  // namespace lvt::broker
