// RabbitMQ's verbs that scripts call, and that consist of other requests or have nothing to do
// here.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/json_fields.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// Collects the policies of all virtual hosts that have the key ha-mode.
std::optional<ControlFailure> find_mirroring_policies(
    VerbContext& context, std::string_view route, json::array& found) {
    LVT_TRY_ASSIGN(const auto rows, context.ask(route));
    for (const json::value& row : rows.as_array())
        if (json_field(row.at("definition"), "ha-mode")) found.push_back(row);
    return std::nullopt;
}

int run_list_mirroring_policies(VerbContext& context) {
    json::array rows;
    if (const auto failure = find_mirroring_policies(context, context.verb.action.route, rows))
        return complain(context, *failure);
    serialize_column(rows, "definition");
    return context.print_table(rows, "vhost name pattern apply-to definition priority");
}

int run_check_mirroring_policies(VerbContext& context) {
    json::array rows;
    for (const char* const route : {"GET /policies", "GET /operator-policies"})
        if (const auto failure = find_mirroring_policies(context, route, rows))
            return complain(context, *failure);
    if (!rows.empty())
        return complain(
            context,
            {fmt::format("{} policies enable classic queue mirroring", rows.size()),
             kExitUnavailable});
    return context.print("No policy enables classic queue mirroring");
}

/// Start scripts call it before the broker runs, often without a data directory.
int run_force_boot(const CtlOptions& options, std::ostream& out, std::ostream&) {
    if (!options.no_banner())
        out << "Nothing to force: nodes start in any order, and a cluster serves clients as soon "
               "as a majority of its members runs.\n";
    return 0;
}

constexpr CtlVerb kScriptVerbs[] = {
    {{"suspend_listeners"},
     {VerbGroup::clients, "Closes the ports for clients; open connections stay"},
     "Will suspend all client connection listeners on node {node}. The node will no longer accept "
     "client connections!",
     {.route = "DELETE /ctl/listeners"}},
    {{"resume_listeners"},
     {VerbGroup::clients, "Opens those ports again"},
     "Will resume client connection listeners on node {node}. The node will now accept client "
     "connections",
     {.route = "PUT /ctl/listeners"}},
    {{"list_policies_with_classic_queue_mirroring"},
     {VerbGroup::policies, "Lists the policies of all virtual hosts that have ha-mode"},
     "Listing policies that enable classic queue mirroring ...",
     {.route = "GET /policies", .run = run_list_mirroring_policies}},
    {{"list_operator_policies_with_classic_queue_mirroring"},
     {VerbGroup::policies, "Lists the operator policies of all virtual hosts that have ha-mode"},
     "Listing policies that enable classic queue mirroring ...",
     {.route = "GET /operator-policies", .run = run_list_mirroring_policies}},
    {{"check_if_cluster_has_classic_queue_mirroring_policy"},
     {VerbGroup::checks, "Fails if a policy has ha-mode"},
     "Checking if any policy enables classic queue mirroring ...",
     {.run = run_check_mirroring_policies}},
    {{"force_boot"},
     {VerbGroup::other, "Succeeds at once: nodes start in any order"},
     "",
     {.run_alone = run_force_boot}},
    {{"restart_vhost", "[--vhost <vhost>]"},
     {VerbGroup::other,
      "Succeeds if the virtual host exists: it cannot fail alone",
      "--vhost shop"},
     "Trying to restart vhost '{vhost}' on node '{node}' ...",
     {.route = "POST /vhosts/{vhost}/start/{node}",
      .outcome = "Vhost '{vhost}' is already running on node '{node}'"}},
    {{"reconcile_vhosts"},
     {VerbGroup::other, "Succeeds at once: every virtual host runs on every node"},
     "Every virtual host runs on every node.",
     {.run = finish}},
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
     "use 'set_disk_free_limit'"},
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
    {"add_uaa_key add_signing_key", "keys come from auth_oauth2.issuer, jwks_uri or signing_keys"},
    {"coordinator_status",
     "streams need no coordinator: 'stream_status' and 'quorum_status' show a stream's replicas"},
    {"set_stream_retention_policy", "use 'set_policy' with the key max-age"},
    {"activate_stream_consumer list_stream_connections list_stream_consumers "
     "list_stream_publishers list_stream_consumer_groups list_stream_group_consumers",
     "there is no stream protocol: 'list_consumers' has the columns offset and offset_lag"},
    {"list_amqp10_connections", "no listener speaks AMQP 1.0"},
    {"decommission_mqtt_node", "MQTT has no members of its own: use 'forget_cluster_node'"},
    {"consistent_hash_exchange_ring_state", "'route' shows where a routing key leads"},
};

}  // namespace

std::span<const CtlVerb> script_verbs() { return kScriptVerbs; }

std::string_view why_absent(std::string_view verb) {
    for (const AbsentVerbs& one : kAbsentVerbs)
        if (std::ranges::count(names_in(one.names), verb) > 0) return one.reason;
    return {};
}

}  // namespace lvt::broker
