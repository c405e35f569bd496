// These routes report the state of this node, change its limits and its log, and stop or start it.
#include "broker/app/routes/node_operations.h"
#include "broker/core/api/message_stats.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/member/cluster_listing.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

namespace lvt::broker {

using http::Verb;

namespace json = boost::json;

namespace {

using AppState = NodeOperations::AppState;

/// A request that waits for a start or a stop gives up after this time.
constexpr Milliseconds kAppChangeTimeout = std::chrono::hours(24);

json::array certificate_rows(const NodeContext& node) {
    json::array rows;
    for (const TlsCertificate& one : node.describe().certificates)
        rows.push_back(
            json::object{
                {"file", one.file.string()},
                {"subject", one.subject},
                {"not_after_s", one.not_after.count() / 1000}});
    return rows;
}

bool has_started(const NodeOperations& operations) {
    const NodeContext& node = operations.node;
    return operations.app == AppState::running &&
           (node.clients.is_accepting() || (node.is_under_maintenance && node.has_opened));
}

void get_status(const CallPtr& call) {
    const NodeOperations& operations = operations_of(call);
    const Config& config = operations.node.config;
    const std::vector<MemberFacts> members = call->api.member_facts();
    const MemberFacts& self = *std::ranges::find(members, true, &MemberFacts::itself);
    const ToldFacts& facts = self.facts.value();
    const CoreStatus core = call->api.core.status();
    const std::string console = config.log.console_to_stdout ? "<stdout>" : "<stderr>";
    call->value(
        json::object{
            {"node", config.node_name},
            {"cluster_name", config.server.cluster_name},
            {"product", facts.product},
            {"version", facts.version},
            {"leveret_version", facts.leveret_version},
            {"is_rabbitmq_4",
             config.compatibility.version == Compatibility::rabbitmq_4_2().version},
            {"pid", facts.pid},
            {"uptime_s", facts.uptime_ms / 1000},
            // It changes with every start, also within one process.
            {"instance", operations.started.wall.count()},
            {"data_dir", config.data_dir.string()},
            {"log_location", config.log.file.empty() ? console : config.log.file.string()},
            {"listeners", listener_rows(self)},
            {"certificates", certificate_rows(operations.node)},
            {"node_alarms", alarm_rows(members)},
            {"memory_bytes", facts.memory_bytes},
            {"memory_limit_bytes", facts.memory_limit_bytes},
            {"disk_free_bytes", facts.disk_free_bytes},
            {"disk_free_limit_bytes", facts.disk_free_limit_bytes},
            {"app_running", operations.app == AppState::running},
            {"booting", operations.hooks.is_booting()},
            {"started", has_started(operations)},
            {"under_maintenance", facts.under_maintenance},
            {"cannot_serve", facts.cannot_serve},
            {"storage_problems", json_texts(facts.storage_problems)},
            {"login_problems", json_texts(facts.login_problems)},
            {"vhosts", call->topology().vhosts().size()},
            {"connections", core.connections},
            {"channels", core.channels},
            {"consumers", core.consumers},
            {"queues", core.queues},
            {"exchanges", core.exchanges},
            {"messages", core.messages_ready + core.messages_unacknowledged},
            {"messages_ready", core.messages_ready},
            {"messages_unacknowledged", core.messages_unacknowledged},
            {"messages_published", core.messages_published},
            {"messages_delivered", core.messages_delivered},
            {"resident_bytes", core.resident_bytes}});
}

void get_cluster_status(const CallPtr& call) {
    const ApiOptions& options = call->api.options;
    const std::string& named = options.cluster_name;
    call->value(cluster_listing(
        cluster_name(call->topology(), named.empty() ? options.node_name : named),
        call->api.member_facts(),
        node_of(call).cluster_status()));
}

void get_environment(const CallPtr& call) {
    json::array rows;
    for (const Setting& one : node_of(call).config.settings)
        rows.push_back(
            json::object{{"key", one.key}, {"value", one.value}, {"source", one.source}});
    call->value(std::move(rows));
}

json::array size_rows(const MessageSizes& sizes) {
    json::array rows;
    for (std::size_t i = 0; i < sizes.counts.size(); ++i) {
        const auto& bounds = MessageSizes::kBounds;
        const std::string size = i < bounds.size() ? fmt::format("up to {} bytes", bounds[i])
                                                   : fmt::format("above {} bytes", bounds.back());
        rows.push_back(json::object{{"size", size}, {"count", sizes.counts[i]}});
    }
    return rows;
}

/// Members that are down are left out of the sum.
void get_message_sizes(const CallPtr& call) {
    MessageSizes sum = call->api.core.counters().sizes;
    if (!call->is_of_all()) return call->value(size_rows(sum));
    call->ask_members(std::nullopt, [sum, call](std::vector<MemberSaid> others) mutable {
        for (const std::string& text : arrays_of(others)) {
            std::vector<json::object> rows;
            append_objects(rows, text);
            for (std::size_t i = 0; i < std::min(rows.size(), sum.counts.size()); ++i)
                sum.counts[i] += count_field(rows[i], "count");
        }
        call->value(size_rows(sum));
    });
}

void set_log_level(const CallPtr& call) {
    static constexpr std::pair<std::string_view, std::optional<LogLevel>> kLevels[] = {
        {"debug", LogLevel::debug},
        {"info", LogLevel::info},
        {"warning", LogLevel::warning},
        {"error", LogLevel::error},
        {"critical", LogLevel::critical},
        {"none", std::nullopt}};
    const auto& set_level = node_of(call).options.set_log_level;
    if (!set_level) return call->unavailable("the embedding program controls the log");
    for (const auto& [name, level] : kLevels) {
        if (name != call->names[0]) continue;
        set_level(level);
        return call->done(204);
    }
    call->bad_request("no such level");
}

void rotate_logs(const CallPtr& call) {
    const auto& rotate = node_of(call).options.rotate_logs;
    if (!rotate) return call->unavailable("the embedding program controls the log");
    rotate();
    call->done(204);
}

/// Reads "bytes", or a "fraction" of the machine's memory.
template <bool kIsMemory>
void set_limit(const CallPtr& call) {
    constexpr double kFractionMax = 1e6;
    const NodeContext& node = node_of(call);
    const std::uint64_t total = node.config.memory_total_bytes;
    std::uint64_t bytes = count_field(call->body, "bytes");
    if (const json::value* const given = call->body.if_contains("fraction")) {
        const double fraction = given->is_number() ? given->to_number<double>() : -1;
        if (fraction < 0 || fraction > kFractionMax) return call->bad_request("no such fraction");
        bytes = static_cast<std::uint64_t>(fraction * static_cast<double>(total));
    }
    // For the watch, 0 means no limit. For an operator, it means an alarm that stays on.
    if (kIsMemory)
        node.watch->set_memory_limit(std::max<std::uint64_t>(1, std::min(bytes, total)));
    else
        node.watch->set_disk_free_limit(bytes);
    // The core learns of an alarm in a turn of its own, and the reply must not overtake that turn.
    node.thread->loop().post([call] { call->done(204); });
}

void stop_node(const CallPtr& call) {
    call->done(204);
    if (const auto& stop = node_of(call).options.on_stop_requested) stop();
}

void stop_app(const CallPtr& call) {
    NodeOperations& operations = operations_of(call);
    if (operations.app == AppState::stopping)
        return call->unavailable("the broker is being stopped already");
    operations.stop_app([call] { call->done(204); });
}

/// Calls `then` as soon as the condition holds.
void when(const CallPtr& call, std::function<bool()> holds, std::function<void()> then) {
    operations_of(call).timer.await(
        kAppChangeTimeout, std::move(holds), [call, then = std::move(then)](bool has_held) {
            has_held ? then() : call->unavailable("timeout");
        });
}

void start_stopped_app(const CallPtr& call) {
    NodeOperations& operations = operations_of(call);
    if (operations.app != AppState::stopped) return call->done(204);
    if (const Result<void> started = operations.hooks.start_app(); started.has_error())
        return reply_with(call, started);
    operations.app = AppState::running;
    // A single node that is still importing its definitions replies when clients can connect.
    const auto is_ready = [&operations] {
        return operations.node.member || has_started(operations);
    };
    when(call, is_ready, [call] { call->done(204); });
}

void start_app(const CallPtr& call) {
    const NodeOperations& operations = operations_of(call);
    const auto is_idle = [&operations] { return operations.app != AppState::stopping; };
    when(call, is_idle, [call] { start_stopped_app(call); });
}

void enter_maintenance(const CallPtr& call) {
    const NodeOperations& operations = operations_of(call);
    if (operations.app != AppState::running) return call->unavailable("the broker does not run");
    if (std::exchange(operations.node.is_under_maintenance, true)) return call->done(204);
    operations.hooks.stop_app([call] { call->done(204); });
}

void end_maintenance(const CallPtr& call) {
    const NodeOperations& operations = operations_of(call);
    // The start tells the other members, so the flag is cleared first.
    if (!std::exchange(operations.node.is_under_maintenance, false)) return call->done(204);
    const Result<void> started = operations.hooks.start_app();
    operations.node.is_under_maintenance = started.has_error();
    reply_with(call, started);
}

/// Returns the settings of a protocol that the operator has set.
std::map<std::string, std::string> given_settings(
    const Config& config, const std::string& protocol) {
    std::map<std::string, std::string> given;
    for (const Setting& one : config.settings)
        if (one.source != "default" && one.key.contains(protocol + ".")) given[one.key] = one.value;
    return given;
}

/// Opens and closes the ports that follow from the file of enabled plugins.
void apply_plugins(const CallPtr& call) {
    const NodeContext& node = node_of(call);
    if (!node.options.load_config)
        return call->conflict("this broker opens ports only at its start");
    const Result<Config> wanted = node.options.load_config();
    if (wanted.has_error()) return call->conflict(wanted.error().message);
    // A port must not open with other settings than those that the operator now expects.
    for (const std::string& protocol : std::views::keys(node.protocol_ports))
        if (given_settings(*wanted, protocol) != given_settings(node.config, protocol))
            return call->conflict(fmt::format("the settings of {} have changed", protocol));
    Result<void> changed;
    for (const auto& [protocol, set_ports] : node.protocol_ports)
        if (changed.has_value()) changed = set_ports(wanted->protocol(protocol).listeners);
    if (node.member) node.member->broadcast_facts(true);
    reply_with(call, changed);
}

void suspend_listeners(const CallPtr& call) {
    reply_with(call, operations_of(call).hooks.suspend_listeners(call->request.verb == Verb::del));
}

constexpr Endpoint kNodeRoutes[] = {
    {Verb::get, "/ctl/status", Access::socket, get_status},
    {Verb::get, "/ctl/cluster", Access::socket, get_cluster_status},
    {Verb::get, "/ctl/environment", Access::socket, get_environment},
    {Verb::get, "/ctl/message-sizes", Access::members, get_message_sizes},
    {Verb::put, "/ctl/log/level/{level}", Access::socket, set_log_level},
    {Verb::post, "/ctl/log/rotate", Access::socket, rotate_logs},
    {Verb::put, "/ctl/limits/memory", Access::socket, set_limit<true>},
    {Verb::put, "/ctl/limits/disk", Access::socket, set_limit<false>},
    {Verb::post, "/ctl/stop", Access::socket, in_own_process<stop_node>},
    {Verb::put, "/ctl/app", Access::socket, start_app},
    {Verb::del, "/ctl/app", Access::socket, stop_app},
    {Verb::put, "/ctl/maintenance", Access::socket, enter_maintenance},
    {Verb::del, "/ctl/maintenance", Access::socket, end_maintenance},
    {Verb::put, "/ctl/plugins", Access::socket, apply_plugins},
    {Verb::put, "/ctl/listeners", Access::socket, suspend_listeners},
    {Verb::del, "/ctl/listeners", Access::socket, suspend_listeners},
};

}  // namespace

std::span<const Endpoint> node_routes() { return kNodeRoutes; }

}  // namespace lvt::broker
