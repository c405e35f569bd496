// /overview, /nodes and what the API says of itself.
#include "broker/auth/public_password.h"
#include "broker/config/load/plugins.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/topology.h"
#include "broker/management/api/decided_rights.h"
#include "broker/management/api/node_facts.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/api_stats.h"
#include "broker/management/views/definition_rows.h"
#include "broker/management/views/memory_breakdown.h"
#include "broker/management/views/quorum_critical.h"
#include "broker/management/views/totals.h"
#include "broker/management/views/unavailable_queues.h"

#include <boost/json/parse.hpp>
#include <fmt/format.h>
#include <openssl/crypto.h>

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

/// Tools take a count of 0 for a missing one, so nothing that a RabbitMQ always has may be 0 here. Erlang's processes have no like.
constexpr std::uint64_t kProcesses = 1;
constexpr std::uint64_t kProcessesMax = 1048576;

json::object enabled(std::string_view name, std::string_view description) {
    return {{"name", name}, {"description", description}, {"enabled", true}};
}

json::array exchange_types() {
    return {
        enabled("direct", "Routes by equal routing keys"),
        enabled("fanout", "Routes to all bound queues"),
        enabled("headers", "Routes by message headers"),
        enabled("topic", "Routes by patterns of routing keys"),
        enabled("x-consistent-hash", "Spreads routing keys over the bound queues"),
        enabled("x-delayed-message", "Holds messages back, then routes as another type"),
        enabled("x-local-random", "Routes to one bound queue of the publisher's node at random"),
        enabled("x-modulus-hash", "Routes to one bound queue by the hash of the routing key"),
        enabled("x-random", "Routes to one bound queue at random")};
}

void add_listeners(json::array& out, const std::string& node, const NodeFacts& facts) {
    for (const ListeningAt& one : facts.listeners) {
        out.push_back(json::object{
            {"node", node},
            {"protocol", one.protocol},
            {"ip_address", one.address},
            {"port", one.port},
            {"socket_opts",
             json::object{
                 {"backlog", 1024},
                 {"nodelay", true},
                 {"linger", json::array{true, 0}},
                 {"exit_on_close", false}}}});
    }
}

void add_contexts(
    json::array& out, const std::string& node, const NodeFacts& facts, bool with_node) {
    for (const ListeningAt& one : facts.listeners) {
        if (!one.protocol.starts_with("http") || one.protocol.find("/web-") != std::string::npos)
            continue;
        json::object context;
        if (with_node) {
            context["ssl_opts"] = json::array();
            context["node"] = node;
        }
        const bool metrics = one.protocol.ends_with("/prometheus");
        context["description"] = metrics ? "RabbitMQ Prometheus" : "RabbitMQ Management";
        context["path"] = "/";
        context["cowboy_opts"] = "[]";
        context["ip"] = one.address;
        context["port"] = std::to_string(one.port);
        if (one.protocol != "http") context["protocol"] = "'" + one.protocol + "'";
        out.push_back(std::move(context));
    }
}

/// Returns when the longest-running node started, in milliseconds since 1970. No sample is older.
std::int64_t started_at(const Api& api, const std::vector<MemberFacts>& members) {
    std::uint64_t uptime_ms = 0;
    for (const MemberFacts& one : members)
        if (one.running && one.facts) uptime_ms = std::max(uptime_ms, one.facts->uptime_ms);
    return api.clock.now().wall.count() - static_cast<std::int64_t>(uptime_ms);
}

json::object tags_object(const std::map<std::string, std::string>& tags) {
    json::object out;
    for (const auto& [name, value] : tags) out[name] = json_text(value);
    return out;
}

/// The global parameter of that name, which RabbitMQ's exports have, overrides the configuration.
json::value cluster_tags(const Api& api) {
    const auto& parameters = api.core.topology().global_parameters();
    if (const auto found = parameters.find(kClusterTagsParameter); found != parameters.end()) {
        boost::system::error_code error;
        json::value tags = json::parse(found->second, error);
        if (tags.is_object()) return tags;
    }
    return tags_object(api.options.cluster_tags);
}

/// Maps each key of policies to the types of queues that accept a policy with that key.
json::object policy_key_types() {
    json::object out;
    for (const QueueArgument& one : queue_arguments()) {
        if (!one.policy.value.exists()) continue;
        json::array& types = out[one.policy_key()].emplace_array();
        for (const QueueType type : {QueueType::classic, QueueType::quorum, QueueType::stream})
            if (contains(one.policy.types, type)) types.emplace_back(queue_type_name(type));
    }
    return out;
}

json::object overview_json(const CallPtr& call) {
    const ApiOptions& options = call->api.options;
    json::object out{
        {"management_version", options.version},
        {"rates_mode", "basic"},
        {"sample_retention_policies",
         json::object{
             {"global", json::array{600, 3600, 28800, 86400}},
             {"basic", json::array{600, 3600}},
             {"detailed", json::array{600}}}},
        {"exchange_types", exchange_types()},
        {"default_queue_type",
         call->api.core.features().quorum_by_default   ? "quorum"
         : call->api.core.features().stream_by_default ? "stream"
                                                       : "classic"},
        {"product_version", options.version},
        {"product_name", options.product},
        {"rabbitmq_version", options.version},
        {"leveret_version", LEVERET_VERSION},
        {"cluster_name", json_text(cluster_name(call->api.core.topology(), options.cluster_name))},
        {"cluster_tags", cluster_tags(call->api)},
        {"node_tags", tags_object(options.node_tags)},
        {"is_op_policy_updating_enabled", !options.operator_policies_fixed},
        {"crypto_lib_version", OpenSSL_version(OPENSSL_VERSION)},
        {"erlang_version", "none"},
        {"erlang_full_version", "none"},
        {"release_series_support_status", "supported"},
        {"disable_stats", false},
        {"enable_queue_totals", false},
        {"statistics_db_event_queue", 0}};
    const StatsView view = StatsView::of(call->query, call->api.clock.now());
    if (!call->visitor.monitor)
        put_user_stats(out, call->api.core, view, call->visitor.name, call->visible_vhosts());
    else
        put_broker_stats(out, call->api.core, view);
    const std::vector<MemberFacts> members = call->api.member_facts();
    out["started_at"] = started_at(call->api, members);
    const ColumnChoice columns = Shape(call->query).columns();
    if (!columns.all() && columns.wants("policy_keys")) out["policy_keys"] = policy_key_types();
    if (call->visitor.monitor) {
        out["node"] = options.node_name;
        json::array listeners;
        json::array contexts;
        for (const MemberFacts& one : members) {
            if (!one.running || !one.facts) continue;
            add_listeners(listeners, one.name, *one.facts);
            add_contexts(contexts, one.name, *one.facts, true);
        }
        out["listeners"] = std::move(listeners);
        out["contexts"] = std::move(contexts);
        const User* const guest = call->api.core.topology().find_user(kPublicUser);
        if (options.admits_remote_guest && guest &&
            call->api.public_password->matches(guest->password_hash))
            out["guest_is_open"] = true;
        if (members.size() > 1)
            out["replicated_queues"] = replica_summary(call->api.core.topology());
    }
    return out;
}

/// What another node counts of itself. All know the same queues and exchanges.
void add_counts(json::object& overview, const json::object& other) {
    const auto add = [&](const char* key, const auto& wanted) {
        const json::value* const more = other.if_contains(key);
        if (!more || !more->is_object() || !overview.contains(key)) return;
        json::object counts;
        for (const auto& [name, count] : more->get_object())
            if (wanted(name)) counts[name] = count;
        add_numbers(overview.at(key).as_object(), counts);
    };
    for (const char* const key : {"message_stats", "queue_totals", "churn_rates"})
        add(key, [](std::string_view) { return true; });
    add("object_totals",
        [](std::string_view name) { return name != "queues" && name != "exchanges"; });
}

/// As in RabbitMQ, `object_totals` omits the queues of members that are down.
void put_queue_counts(json::object& out, const Call& call, const std::vector<MemberSaid>& others) {
    const Topology& topology = call.api.core.topology();
    const UnavailableQueues unavailable(topology, call.api.members.self, others);
    std::uint64_t all = 0;
    std::uint64_t down = 0;
    for (const Bytes& name : call.visible_vhosts()) {
        const VirtualHost& vhost = *topology.find_vhost(name);
        all += vhost.queues().size();
        down += unavailable.count_in(vhost);
    }
    out.at("object_totals").as_object()["queues"] =
        unavailable.all_members_replied() ? all : all - down;
    out["unavailable_queues"] = down;
}

void get_overview(const CallPtr& call) {
    if (!call->is_of_all()) return call->object(overview_json(call));
    call->ask_members(std::nullopt, [call](const std::vector<MemberSaid>& others) {
        json::object out = overview_json(call);
        put_queue_counts(out, *call, others);
        for (const MemberSaid& one : others) {
            boost::system::error_code error;
            const json::value counts = json::parse(one.told ? one.told->text : "", error);
            if (!error && counts.is_object()) add_counts(out, counts.get_object());
        }
        call->object(std::move(out));
    });
}

/// What RabbitMQ counts of Erlang and of its own store; there is no like here.
void put_foreign_counts(json::object& out, const StatsView& view) {
    for (const char* const name :
         {"gc_num",
          "gc_bytes_reclaimed",
          "context_switches",
          "io_read_count",
          "io_read_bytes",
          "io_write_count",
          "io_write_bytes",
          "io_sync_count",
          "io_seek_count",
          "io_reopen_count",
          "mnesia_ram_tx_count",
          "mnesia_disk_tx_count",
          "msg_store_read_count",
          "msg_store_write_count",
          "queue_index_write_count",
          "queue_index_read_count"})
        put_unremembered(out, name, 0, view);
    for (const char* const name :
         {"io_read_avg_time", "io_write_avg_time", "io_sync_avg_time", "io_seek_avg_time"})
        put_unremembered(out, name, 0.0, view);
    json::object lengths;
    for (const char* const name :
         {"connection_closed",
          "channel_closed",
          "consumer_deleted",
          "exchange_deleted",
          "queue_deleted",
          "vhost_deleted",
          "node_node_deleted",
          "channel_consumer_deleted"})
        lengths[name] = 0;
    out["metrics_gc_queue_length"] = std::move(lengths);
    out["ra_open_file_metrics"] = json::object{{"ra_log_wal", 0}, {"ra_log_segment_writer", 0}};
    out["cluster_links"] = json::array();
}

json::array plugin_names() {
    json::array out;
    for (const BuiltInPlugin& one : built_in_plugins()) out.emplace_back(one.name);
    return out;
}

/// As RabbitMQ shows a node that is down, or has told nothing yet.
json::object absent_node_json(const MemberFacts& member) {
    return {
        {"name", member.name},
        {"type", "disc"},
        {"running", false},
        {"being_drained", false},
        {"mem_alarm", false},
        {"disk_free_alarm", false},
        {"partitions", json::array()}};
}

/// What every node tells of itself.
json::object told_node_json(
    const std::string& name, const ToldFacts& facts, std::uint64_t sockets_used,
    const StatsView& view) {
    json::array contexts;
    add_contexts(contexts, name, facts, false);
    json::object out{
        {"name", name},
        {"type", "disc"},
        {"running", facts.accepts_clients || facts.under_maintenance},
        {"being_drained", facts.under_maintenance},
        {"partitions", json::array()},
        {"os_pid", std::to_string(facts.pid)},
        {"fd_total", facts.files_max},
        {"sockets_total", facts.files_max},
        {"mem_limit", facts.memory_limit_bytes},
        {"mem_alarm", facts.memory_alarm},
        {"disk_free_limit", facts.disk_free_limit_bytes},
        {"disk_free_alarm", facts.disk_alarm},
        {"storage_problems", json_texts(facts.storage_problems)},
        {"login_problems", json_texts(facts.login_problems)},
        {"proc_total", kProcessesMax},
        {"rates_mode", "basic"},
        {"uptime", facts.uptime_ms},
        {"run_queue", 0},
        {"processors", facts.processors},
        {"contexts", std::move(contexts)},
        {"applications",
         json::array{json::object{
             {"name", "rabbit"}, {"description", facts.product}, {"version", facts.version}}}},
        {"enabled_plugins", plugin_names()},
        {"mem_calculation_strategy", "rss"}};
    put_unremembered(out, "mem_used", facts.memory_bytes, view);
    put_unremembered(out, "fd_used", std::max<std::uint64_t>(1, facts.files_open), view);
    put_unremembered(out, "sockets_used", sockets_used, view);
    put_unremembered(out, "proc_used", kProcesses, view);
    put_unremembered(out, "disk_free", facts.disk_free_bytes, view);
    put_foreign_counts(out, view);
    return out;
}

json::object node_json(const Call& call) {
    const ApiOptions& options = call.api.options;
    const ToldFacts facts{call.api.node_facts(), options.product, options.version};
    json::object all;
    const StatsView view = StatsView::of(call.query, call.api.clock.now());
    put_broker_stats(all, call.api.core, view);
    const json::value& connections = all.at("object_totals").at("connections");
    json::object out = told_node_json(
        options.node_name,
        facts,
        std::max<std::uint64_t>(1, connections.to_number<std::uint64_t>()),
        view);
    out["exchange_types"] = exchange_types();
    out["auth_mechanisms"] =
        json::array{enabled("PLAIN", "SASL PLAIN"), enabled("AMQPLAIN", "AMQPLAIN")};
    out["log_files"] = json::array{"<stderr>"};
    out["db_dir"] = options.data_dir;
    out["config_files"] = json_texts(options.config_files);
    out["net_ticktime"] = 60;
    for (auto& [name, value] : all.at("churn_rates").as_object()) out[name] = std::move(value);
    if (call.query.flag("memory"))
        out["memory"] = memory_breakdown(facts.memory_bytes, &call.api.core);
    // Of Erlang's texts; RabbitMQ says so of a node that does not answer.
    if (call.query.flag("binary")) out["binary"] = "not_available";
    return out;
}

json::object member_json(const Call& call, const MemberFacts& member) {
    if (member.itself) return node_json(call);
    if (!member.running || !member.facts) return absent_node_json(member);
    // What it counts itself is not known here.
    return told_node_json(
        member.name, *member.facts, 1, StatsView::of(call.query, call.api.clock.now()));
}

void list_nodes(const CallPtr& call) {
    std::vector<json::object> rows;
    for (const MemberFacts& one : call->api.member_facts()) rows.push_back(member_json(*call, one));
    call->list(std::move(rows));
}

bool is_this_node(const CallPtr& call) {
    if (call->names[0] == call->api.options.node_name) return true;
    call->not_found();
    return false;
}

std::optional<MemberFacts> member_named(const CallPtr& call) {
    for (MemberFacts& one : call->api.member_facts())
        if (one.name == call->names[0]) return std::move(one);
    return std::nullopt;
}

void get_node(const CallPtr& call) {
    const std::optional<MemberFacts> member = member_named(call);
    if (!member) return call->not_found();
    call->object(member_json(*call, *member));
}

template <bool Relative>
void get_node_memory(const CallPtr& call) {
    const std::optional<MemberFacts> member = member_named(call);
    if (!member) return call->not_found();
    if (!member->itself && !member->facts) return call->object({{"memory", "not_available"}});
    const json::object bytes =
        member->itself ? memory_breakdown(call->api.node_facts().memory_bytes, &call->api.core)
                       : memory_breakdown(member->facts->memory_bytes, nullptr);
    call->object({{"memory", Relative ? as_percentages(bytes) : bytes}});
}

/// The broker has no tables of Erlang's, so the answer is RabbitMQ's for a filter without a match.
void get_ets_memory(const CallPtr& call) {
    if (!member_named(call)) return call->not_found();
    call->object({{"ets_tables_memory", "no_tables"}});
}

void get_effective_config(const CallPtr& call) {
    call->respond([text = call->api.options.effective_config] {
        return http::Response{200, {}, "text/plain; charset=utf-8", text};
    });
}

void list_extensions(const CallPtr& call) {
    call->value(json::array{json::object{{"javascript", "dispatcher.js"}}});
}

void get_auth(const CallPtr& call) {
    if (const std::string& oauth = call->api.options.oauth_login; !oauth.empty())
        return call->respond([oauth] {
            return http::Response{200, {}, "application/json", oauth};
        });
    call->object({{"enable_uaa", false}, {"uaa_client_id", ""}, {"uaa_location", ""}});
}

void list_feature_flags(const CallPtr& call) {
    call->list(feature_flag_rows(call->api.options.version));
}

void get_version(const CallPtr& call) { call->value(json::string(call->api.options.version)); }

json::object attempts_json(std::string_view protocol, const AuthAttempts& attempts) {
    return {
        {"protocol", protocol},
        {"auth_attempts", attempts.succeeded + attempts.failed},
        {"auth_attempts_failed", attempts.failed},
        {"auth_attempts_succeeded", attempts.succeeded}};
}

AuthAttempts amqp_attempts(const Call& call) {
    const BrokerStats& stats = call.api.core.counters();
    return {stats.auth_attempts_succeeded, stats.auth_attempts_failed};
}

void list_auth_attempts(const CallPtr& call) {
    if (!is_this_node(call)) return;
    AuthAttempts amqp = amqp_attempts(*call);
    amqp.succeeded -= call->api.forgotten_amqp_attempts->succeeded;
    amqp.failed -= call->api.forgotten_amqp_attempts->failed;
    std::vector<json::object> rows;
    rows.push_back(attempts_json("http", *call->api.attempts));
    rows.push_back(attempts_json("amqp091", amqp));
    call->list(std::move(rows));
}

/// Who tried from where is in the log alone, as it is with RabbitMQ unless told otherwise.
void list_auth_attempts_by_source(const CallPtr& call) {
    if (is_this_node(call)) call->list({});
}

void forget_auth_attempts(const CallPtr& call) {
    if (!is_this_node(call)) return;
    *call->api.attempts = {};
    *call->api.forgotten_amqp_attempts = amqp_attempts(*call);
    call->done(204);
}

/// Asked for what is so already, or has nothing to do here.
void do_nothing(const CallPtr& call) { call->done(204); }

constexpr Endpoint kNodeEndpoints[] = {
    {Verb::get, "/overview", Access::manager, with_visible_vhosts<get_overview>},
    {Verb::get, "/nodes", Access::monitor, list_nodes},
    {Verb::get, "/nodes/{node}", Access::monitor, get_node},
    {Verb::get, "/nodes/{node}/memory", Access::monitor, get_node_memory<false>},
    {Verb::get, "/nodes/{node}/memory/relative", Access::monitor, get_node_memory<true>},
    {Verb::get, "/nodes/{node}/memory/ets", Access::monitor, get_ets_memory},
    {Verb::get, "/nodes/{node}/memory/ets/{filter}", Access::monitor, get_ets_memory},
    {Verb::get, "/nodes/{node}/memory/ets/relative/{filter}", Access::monitor, get_ets_memory},
    {Verb::get, "/config/effective", Access::administrator, get_effective_config},
    {Verb::get, "/version", Access::open, get_version},
    {Verb::get, "/extensions", Access::manager, list_extensions},
    {Verb::get, "/auth", Access::open, get_auth},
    {Verb::get, "/auth/attempts/{node}", Access::monitor, list_auth_attempts},
    {Verb::del, "/auth/attempts/{node}", Access::monitor, forget_auth_attempts},
    {Verb::get, "/auth/attempts/{node}/source", Access::monitor, list_auth_attempts_by_source},
    {Verb::del, "/auth/attempts/{node}/source", Access::monitor, forget_auth_attempts},
    {Verb::get, "/feature-flags", Access::administrator, list_feature_flags},
    {Verb::put, "/feature-flags/{flag}/enable", Access::administrator, do_nothing},
    {Verb::del, "/reset", Access::administrator, do_nothing},
    {Verb::del, "/reset/{node}", Access::administrator, do_nothing},
};

}  // namespace

std::span<const Endpoint> node_endpoints() { return kNodeEndpoints; }

}  // namespace lvt::broker
