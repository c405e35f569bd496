// RabbitMQ's verbs that scripts call, and that consist of other requests or have nothing to do
// here.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

int run_listener_switch(VerbContext& context) {
    context.banner(fmt::format(
        context.options.verb == "suspend_listeners"
            ? fmt::runtime("Will suspend all client connection listeners on node {}. The node will "
                           "no longer accept client connections!")
            : fmt::runtime("Will resume client connection listeners on node {}. The node will now "
                           "accept client connections"),
        context.node));
    const auto answer =
        context.client.ask(context.options.verb, {}, context.timeout(kDefaultTimeout));
    return answer.has_error() ? complain(context, answer.error()) : finish(context);
}

int run_set_permissions_globally(VerbContext& context) {
    const std::vector<std::string>& args = context.options.args;
    context.banner(
        fmt::format("Setting permissions for user \"{}\" in all virtual hosts ...", args.front()));
    const auto timeout = context.timeout(kDefaultTimeout);
    const auto vhosts = context.client.ask("list_vhosts", {}, timeout);
    if (vhosts.has_error()) return complain(context, vhosts.error());
    const json::array words(args.begin(), args.end());
    for (const json::value& vhost : vhosts->as_array()) {
        const auto answer = context.client.ask(
            "set_permissions", {{"vhost", vhost.at("name")}, {"args", words}}, timeout);
        if (answer.has_error()) return complain(context, answer.error());
    }
    return finish(context);
}

int run_set_vhost_tags(VerbContext& context) {
    const std::vector<std::string>& args = context.options.args;
    const std::string tags = fmt::format("{}", fmt::join(args.begin() + 1, args.end(), ","));
    context.banner(
        fmt::format("Setting tags for virtual host \"{}\" to [{}] ...", args.front(), tags));
    const auto answer = context.client.ask(
        "update_vhost_metadata",
        {{"args", json::array{json::value(args.front())}}, {"given", json::object{{"tags", tags}}}},
        context.timeout(kDefaultTimeout));
    return answer.has_error() ? complain(context, answer.error()) : finish(context);
}

/// Collects the rows of `list_verb` in all virtual hosts that have the key ha-mode.
std::optional<ControlFailure> find_mirroring_policies(
    VerbContext& context, const char* list_verb, json::array& found) {
    const auto timeout = context.timeout(kDefaultTimeout);
    const auto vhosts = context.client.ask("list_vhosts", {}, timeout);
    if (vhosts.has_error()) return vhosts.error();
    for (const json::value& vhost : vhosts->as_array()) {
        const auto rows = context.client.ask(list_verb, {{"vhost", vhost.at("name")}}, timeout);
        if (rows.has_error()) return rows.error();
        for (const json::value& row : rows->as_array())
            if (json::parse(cell_text(row.at("definition"))).as_object().contains("ha-mode"))
                found.push_back(row);
    }
    return std::nullopt;
}

int run_list_mirroring_policies(VerbContext& context) {
    const bool of_operator = context.options.verb.starts_with("list_operator");
    context.banner("Listing policies that enable classic queue mirroring ...");
    json::array rows;
    if (const auto failure = find_mirroring_policies(
            context, of_operator ? "list_operator_policies" : "list_policies", rows))
        return complain(context, *failure);
    print_rows(
        context.out,
        rows,
        {"vhost", "name", "pattern", "apply-to", "definition", "priority"},
        context.options);
    return 0;
}

int run_check_mirroring_policies(VerbContext& context) {
    context.banner("Checking if any policy enables classic queue mirroring ...");
    json::array rows;
    for (const char* const list_verb : {"list_policies", "list_operator_policies"})
        if (const auto failure = find_mirroring_policies(context, list_verb, rows))
            return complain(context, *failure);
    if (!rows.empty())
        return complain(
            context,
            {fmt::format("{} policies enable classic queue mirroring", rows.size()),
             kExitUnavailable});
    print_message(context.out, "No policy enables classic queue mirroring", context.options);
    return 0;
}

/// Start scripts call it before the broker runs, often without a data directory.
int run_force_boot(const CtlOptions& options, std::ostream& out, std::ostream&) {
    if (!options.no_banner())
        out << "Nothing to force: nodes start in any order, and a cluster serves clients as soon "
               "as a majority of its members runs.\n";
    return 0;
}

int run_restart_vhost(VerbContext& context) {
    const std::string& name = context.options.vhost;
    context.banner(
        fmt::format("Trying to restart vhost '{}' on node '{}' ...", name, context.node));
    const auto exists =
        context.client.ask("list_policies", {{"vhost", name}}, context.timeout(kDefaultTimeout));
    if (exists.has_error()) return complain(context, exists.error());
    print_message(
        context.out,
        fmt::format("Vhost '{}' is already running on node '{}'", name, context.node),
        context.options);
    return 0;
}

int run_reconcile_vhosts(VerbContext& context) {
    context.banner("Every virtual host runs on every node.");
    return finish(context);
}

constexpr Verb kScriptVerbs[] = {
    {.name = "suspend_listeners",
     .help = "Closes the AMQP listeners; open connections stay",
     .run = run_listener_switch},
    {.name = "resume_listeners",
     .help = "Opens the AMQP listeners again",
     .run = run_listener_switch},
    {.name = "set_permissions_globally",
     .usage = "<username> <conf> <write> <read>",
     .help = "Sets user permissions for all virtual hosts",
     .args_min = 4,
     .args_max = 4,
     .run = run_set_permissions_globally},
    {.name = "set_vhost_tags",
     .usage = "<vhost> <tag> [...]",
     .help = "Sets the tags of a virtual host",
     .args_min = 1,
     .args_max = kAnyNumber,
     .run = run_set_vhost_tags},
    {.name = "list_policies_with_classic_queue_mirroring",
     .help = "Lists the policies of all virtual hosts that have ha-mode",
     .run = run_list_mirroring_policies},
    {.name = "list_operator_policies_with_classic_queue_mirroring",
     .help = "Lists the operator policies of all virtual hosts that have ha-mode",
     .run = run_list_mirroring_policies},
    {.name = "check_if_cluster_has_classic_queue_mirroring_policy",
     .help = "Fails if a policy has ha-mode",
     .run = run_check_mirroring_policies},
    {.name = "force_boot",
     .help = "Succeeds at once: nodes start in any order",
     .run_alone = run_force_boot},
    {.name = "restart_vhost",
     .usage = "[--vhost <vhost>]",
     .help = "Succeeds if the virtual host exists: it cannot fail alone",
     .run = run_restart_vhost},
    {.name = "reconcile_vhosts",
     .help = "Succeeds at once: every virtual host runs on every node",
     .run = run_reconcile_vhosts},
};

struct AbsentVerbs {
    /// The names are separated by spaces.
    std::string_view names;
    std::string_view reason;
};

constexpr AbsentVerbs kAbsentVerbs[] = {
    {"eval_file exec force_gc erlang_version maybe_stuck observer remote_shell "
     "runtime_thread_stats",
     "there is no Erlang runtime"},
    {"erlang_cookie_hash erlang_cookie_sources",
     "nodes share cluster.secret; 'environment' shows where it comes from"},
    {"change_cluster_node_type", "every node is a disc node"},
    {"rename_cluster_node",
     "members are known by their ids: change node_name and restart the node"},
    {"update_cluster_nodes", "members learn each other's new addresses by themselves"},
    {"force_standalone_khepri_boot",
     "a minority never accepts writes: restore a backup to run one node on its own"},
    {"metadata_store_status schema_info",
     "there is neither Khepri nor Mnesia: 'cluster_status' shows the members and the leader"},
    {"sync_queue cancel_sync_queue force_checkpoint "
     "check_if_new_quorum_queue_replicas_have_finished_initial_sync",
     "replicas catch up and shorten their logs by themselves: 'quorum_status' shows their state"},
    {"remove_classic_queue_mirroring_from_policies",
     "policies with ha-mode stay valid, and may decide which queues are replicated"},
    {"activate_free_disk_space_monitoring deactivate_free_disk_space_monitoring",
     "use 'set_disk_free_limit', where 0 turns the alarm off"},
    {"command_line_arguments os_env", "'environment' shows every setting and its source"},
    {"cipher_suites tls_versions",
     "the listeners offer TLS 1.2 and 1.3 with OpenSSL's ciphers: see ssl_options.ciphers"},
    {"list_network_interfaces resolve_hostname resolver_info",
     "the broker uses the network and resolver settings of the system: try ip and getent"},
    {"list_node_auth_attempt_stats reset_node_auth_attempt_metrics "
     "enable_auth_attempt_source_tracking disable_auth_attempt_source_tracking",
     "/api/auth/attempts/NODE counts logins, and the log names the source of each failed one"},
    {"list_policies_that_match", "'list_queues name policy' shows the policy that applies"},
    {"consume_event_stream", "bind a queue to the exchange amq.rabbitmq.event"},
    {"reset_stats_db", "there is no statistics database: the figures are exact"},
    {"autocomplete", "the package installs completions for bash and zsh"},
    {"clear_auth_backend_cache add_uaa_key add_signing_key",
     "users are those of the broker itself"},
    {"coordinator_status",
     "streams need no coordinator: 'stream_status' and 'quorum_status' show a stream's replicas"},
    {"set_stream_retention_policy", "use 'set_policy' with the key max-age"},
    {"activate_stream_consumer list_stream_connections list_stream_consumers "
     "list_stream_publishers list_stream_consumer_groups list_stream_group_consumers",
     "there is no stream protocol: 'list_consumers' has the columns offset and offset_lag"},
    {"list_amqp10_connections list_mqtt_connections list_web_mqtt_connections "
     "list_stomp_connections decommission_mqtt_node",
     "clients speak only AMQP 0-9-1"},
    {"consistent_hash_exchange_ring_state", "'route' shows where a routing key leads"},
};

}  // namespace

std::span<const Verb> script_verbs() { return kScriptVerbs; }

std::string_view why_absent(std::string_view verb) {
    if (verb.find(' ') != std::string_view::npos) return {};
    const std::string word = fmt::format(" {} ", verb);
    for (const AbsentVerbs& one : kAbsentVerbs)
        if (fmt::format(" {} ", one.names).find(word) != std::string::npos) return one.reason;
    return {};
}

}  // namespace lvt::broker
