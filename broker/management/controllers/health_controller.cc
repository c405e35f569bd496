// /health/checks, those of RabbitMQ 3.10 and of 4.x, and /healthchecks/node of old.
#include "broker/config/feature.h"
#include "broker/core/topology/topology.h"
#include "broker/management/api/node_facts.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/quorum_critical.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

void pass(const CallPtr& call, json::object more = {}) {
    json::object out{{"status", "ok"}};
    for (auto& [key, value] : more) out[key] = std::move(value);
    call->value(std::move(out));
}

void fail(const CallPtr& call, std::string_view reason, json::object more = {}) {
    json::object out{{"status", "failed"}, {"reason", reason}};
    for (auto& [key, value] : more) out[key] = std::move(value);
    call->value(std::move(out), 503);
}

void check_alarms(const CallPtr& call) {
    json::array all = alarm_rows(call->api.member_facts());
    if (all.empty()) return pass(call);
    fail(call, "There are alarms in effect in the cluster", {{"alarms", std::move(all)}});
}

void check_local_alarms(const CallPtr& call) {
    std::vector<MemberFacts> members = call->api.member_facts();
    std::erase_if(members, [](const MemberFacts& one) { return !one.itself; });
    json::array all = alarm_rows(members);
    if (all.empty()) return pass(call);
    fail(call, "There are alarms in effect on the node", {{"alarms", std::move(all)}});
}

std::optional<Milliseconds> time_unit(std::string_view word) {
    constexpr std::pair<std::string_view, std::int64_t> kDays[] = {
        {"days", 1}, {"weeks", 7}, {"months", 30}, {"years", 365}};
    for (const auto& [name, days] : kDays)
        if (word == name) return Milliseconds(days * 24 * 60 * 60 * 1000);
    return std::nullopt;
}

/// None of the TLS listeners' certificates ends within that time.
void check_certificates(const CallPtr& call) {
    constexpr double kWithinMax = 1e6;
    double within = 0;
    const std::string& number = call->names[0];
    const auto parsed = std::from_chars(
        number.data(), number.data() + number.size(), within, std::chars_format::fixed);
    if (parsed.ec != std::errc() || parsed.ptr != number.data() + number.size() ||
        std::isnan(within))
        return call->bad_request("Invalid expiration value.");
    const auto unit = time_unit(call->names[1]);
    if (!unit)
        return call->bad_request(
            "Time unit not recognised. Supported units: days, weeks, months, years.");
    const Milliseconds limit =
        call->api.clock.now().wall + std::chrono::duration_cast<Milliseconds>(
                                         *unit * std::clamp(within, -kWithinMax, kWithinMax));
    json::array expired;
    for (const CertificateInUse& one : call->api.node_facts().certificates)
        if (one.not_after < limit) expired.emplace_back(one.file);
    if (expired.empty()) return pass(call);
    fail(call, "Certificates expiring", {{"expired", std::move(expired)}});
}

void check_port(const CallPtr& call) {
    unsigned port = 0;
    const std::string& number = call->names[0];
    const auto parsed = std::from_chars(number.data(), number.data() + number.size(), port);
    if (parsed.ec != std::errc() || parsed.ptr != number.data() + number.size())
        return call->bad_request("Invalid port");
    json::array ports;
    for (const ListeningAt& one : call->api.node_facts().listeners) {
        if (one.port == port) return pass(call, {{"port", port}});
        ports.push_back(one.port);
    }
    fail(call, "No active listener", {{"missing", port}, {"ports", std::move(ports)}});
}

void check_protocol(const CallPtr& call) {
    // One protocol has several names.
    std::string wanted = listener_name_of(call->names[0]);
    if (wanted == "amqp091" || wanted == "amqp0.9.1" || wanted == "amqp0-9-1") wanted = "amqp";
    if (wanted == "amqps" || wanted == "amqp091/ssl" || wanted == "amqp/tls" || wanted == "tls" ||
        wanted == "ssl")
        wanted = "amqp/ssl";

    json::array protocols;
    for (const ListeningAt& one : call->api.node_facts().listeners) {
        if (one.protocol == wanted || one.protocol == "http/" + wanted)
            return pass(call, {{"protocol", one.protocol}});
        protocols.emplace_back(one.protocol);
    }
    fail(
        call,
        "No active listener",
        {{"missing", call->names[0]}, {"protocols", std::move(protocols)}});
}

/// Lists the queues without a leader. The path may name a virtual host and a pattern.
template <bool kHasVhost>
void check_leaders(const CallPtr& call) {
    QueueChoice choice;
    if (call->names.size() > (kHasVhost ? 1 : 0)) {
        Result<Regex> pattern = Regex::parse(call->names.back());
        if (pattern.has_error()) return call->bad_request(pattern.error().message);
        choice.queues = std::move(*pattern);
    }
    const auto vhost = kHasVhost ? std::optional<ByteView>(call->names.front()) : std::nullopt;
    json::array queues = leaderless_queues(call->api.core.topology(), vhost, choice);
    if (queues.empty()) return pass(call);
    fail(call, "Detected quorum queues without an elected leader", {{"queues", std::move(queues)}});
}

/// A member has a metadata store once it has received the cluster's first definitions.
void check_metadata(const CallPtr& call) {
    const Topology& topology = call->api.core.topology();
    if (!call->api.members.ask || topology.applied().seeded) return pass(call);
    fail(call, "The metadata store has not yet been initialized");
}

void check_metadata_data(const CallPtr& call) {
    if (!call->api.core.topology().vhosts().empty()) return check_metadata(call);
    fail(call, "The metadata store has not yet been initialized: it reports no virtual hosts");
}

/// Virtual hosts do not fail one by one: all are unusable on a node that cannot serve its clients.
void check_vhosts(const CallPtr& call) {
    const std::string reason = call->api.node_facts().cannot_serve;
    if (reason.empty()) return pass(call);
    json::array names;
    for (const Bytes& name : call->api.core.list_vhosts()) names.push_back(json_text(name));
    fail(call, "Some virtual hosts are down: " + reason, {{"virtual-hosts", std::move(names)}});
}

/// Whether classic queues that several nodes keep would go on without this node.
void check_mirrors(const CallPtr& call) {
    std::vector<MemberFacts> members = call->api.member_facts();
    if (members.size() < 2) return pass(call, {{"reason", "single node cluster"}});
    call->api.critical_queues(std::move(members), [call](json::array critical) {
        json::array queues;
        for (json::value& queue : critical)
            if (queue.at("type") == "classic") queues.push_back(std::move(queue));
        if (queues.empty()) return pass(call);
        fail(
            call,
            "There are classic mirrored queues without online synchronised mirrors",
            {{"queues", std::move(queues)}});
    });
}

/// Whether there would be majorities without this node: of those who vote on the cluster's definitions, and of those who keep each queue.
void check_quorum(const CallPtr& call) {
    std::vector<MemberFacts> members = call->api.member_facts();
    if (members.size() < 2) return pass(call, {{"reason", "single node cluster"}});
    const bool is_needed = needs_this_node(members);
    call->api.critical_queues(std::move(members), [call, is_needed](json::array queues) {
        if (queues.empty() && !is_needed) return pass(call);
        const char* const subject = queues.empty()
                                        ? "The cluster would lose its quorum"
                                        : "There are quorum queues that would lose their quorum";
        fail(
            call,
            fmt::format("{} if the target node is shut down", subject),
            {{"queues", std::move(queues)}});
    });
}

void check_service(const CallPtr& call) {
    const NodeFacts facts = call->api.node_facts();
    if (!facts.accepts_clients)
        return fail(call, "the rabbit node is not currently available to serve");
    if (!facts.cannot_serve.empty()) return fail(call, facts.cannot_serve);
    pass(call);
}

void check_ready_for_clients(const CallPtr& call) {
    if (call->api.node_facts().listeners_suspended)
        return fail(call, "the client listeners are suspended");
    const auto limit = call->api.options.connections_max;
    if (limit && call->api.core.object_totals().connections >= *limit)
        return fail(call, "node connection limit is reached");
    check_service(call);
}

void check_connection_limit(const CallPtr& call) {
    const std::uint64_t current = call->api.core.object_totals().connections;
    const auto limit = call->api.options.connections_max;
    json::object counts{{"current", current}, {"limit", "infinity"}};
    if (limit) counts["limit"] = *limit;
    if (!limit || current < *limit) return pass(call, std::move(counts));
    fail(call, "node connection limit is reached", std::move(counts));
}

/// The startup probe of RabbitMQ's cluster operator asks this, without a login.
void check_cluster_size(const CallPtr& call) {
    const auto online = std::ranges::count_if(call->api.member_facts(), &MemberFacts::running);
    const std::uint32_t target = call->api.options.target_cluster_size;
    const json::object counts{{"online", online}, {"target", target}};
    if (online >= target) return pass(call, call->wants_report() ? counts : json::object());
    fail(
        call,
        fmt::format("target cluster size not reached: {} of {} nodes are online", online, target),
        counts);
}

void check_storage(const CallPtr& call) {
    const std::vector<std::string> problems = call->api.node_facts().storage_problems;
    if (problems.empty()) return pass(call);
    fail(call, json_text(problems.front()), {{"problems", json_texts(problems)}});
}

void check_login_backends(const CallPtr& call) {
    const std::vector<std::string> problems = call->api.node_facts().login_problems;
    if (problems.empty()) return pass(call);
    fail(call, json_text(problems.front()), {{"problems", json_texts(problems)}});
}

void check_node(const CallPtr& call) {
    if (!call->names.empty() && call->names[0] != call->api.options.node_name)
        return call->not_found();
    const NodeFacts facts = call->api.node_facts();
    if (!facts.cannot_serve.empty())
        return call->value(json::object{{"status", "failed"}, {"reason", facts.cannot_serve}});
    if (!facts.storage_problems.empty()) {
        return call->value(
            json::object{{"status", "failed"}, {"reason", json_text(facts.storage_problems[0])}});
    }
    if (!facts.memory_alarm && !facts.disk_alarm) return pass(call);
    call->value(json::object{{"status", "failed"}, {"reason", "resource alarm(s) in effect"}});
}

constexpr Access kAnyone = Access::manager;
constexpr Endpoint kHealthEndpoints[] = {
    {Verb::get, "/health/checks/alarms", kAnyone, check_alarms},
    {Verb::get, "/health/checks/local-alarms", kAnyone, check_local_alarms},
    {Verb::get,
     "/health/checks/certificate-expiration/{within}/{unit}",
     kAnyone,
     check_certificates},
    {Verb::get, "/health/checks/port-listener/{port}", kAnyone, check_port},
    {Verb::get, "/health/checks/protocol-listener/{protocol}", kAnyone, check_protocol},
    {Verb::get, "/health/checks/storage", kAnyone, check_storage},
    {Verb::get, "/health/checks/login-backends", Access::monitor, check_login_backends},
    {Verb::get, "/health/checks/virtual-hosts", kAnyone, check_vhosts},
    {Verb::get, "/health/checks/node-is-mirror-sync-critical", kAnyone, check_mirrors},
    {Verb::get, "/health/checks/node-is-quorum-critical", kAnyone, check_quorum},
    {Verb::get, "/health/checks/ready-to-serve-clients", kAnyone, check_ready_for_clients},
    {Verb::get, "/health/checks/reached-target-cluster-size", Access::open, check_cluster_size},
    {Verb::get, "/health/checks/is-in-service", kAnyone, check_service},
    {Verb::get, "/health/checks/below-node-connection-limit", kAnyone, check_connection_limit},
    {Verb::get, "/health/checks/metadata-store/initialized", kAnyone, check_metadata},
    {Verb::get,
     "/health/checks/metadata-store/initialized/with-data",
     kAnyone,
     check_metadata_data},
    {Verb::get,
     "/health/checks/quorum-queues-without-elected-leaders/all-vhosts",
     kAnyone,
     check_leaders<false>},
    {Verb::get,
     "/health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/{pattern}",
     kAnyone,
     check_leaders<false>},
    {Verb::get,
     "/health/checks/quorum-queues-without-elected-leaders/vhost/{vhost}",
     Access::vhost,
     check_leaders<true>},
    {Verb::get,
     "/health/checks/quorum-queues-without-elected-leaders/vhost/{vhost}/pattern/{pattern}",
     Access::vhost,
     check_leaders<true>},
    {Verb::get, "/healthchecks/node", kAnyone, check_node},
    {Verb::get, "/healthchecks/node/{node}", kAnyone, check_node},
};

}  // namespace

std::span<const Endpoint> health_endpoints() { return kHealthEndpoints; }

}  // namespace lvt::broker
