// Health checks: what rabbitmq-diagnostics answers in words and exit codes.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/node_status.h"
#include "broker/ctl/verb.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>

namespace lvt::broker {
namespace {

namespace json = boost::json;

int pass(VerbContext& context, const std::string& text) {
    print_message(context.out, text, context.options);
    return 0;
}

int fail_check(VerbContext& context, const std::string& text) {
    context.err << "Error:\n" << text << '\n';
    return kExitUnavailable;
}

/// Checks that have nothing to find on a node that stands alone.
int pass_alone(VerbContext& context, std::string_view of_what) {
    context.banner(
        fmt::format("Checking if node {} is critical for {} ...", context.node, of_what));
    return pass(
        context,
        fmt::format(
            "Node {} seems to be the only one in a single node cluster, the check does not apply",
            context.node));
}

/// Queues that would not go on without the node, in the words of a check.
struct NeededBy {
    std::string_view what;
    std::string_view few;
    std::string_view loss;
    std::string_view none;
    /// Of the queues that several nodes keep those that would be mirrored in RabbitMQ.
    bool classic_alone = false;
};
constexpr NeededBy kByQuorum = {
    "quorum of any quorum queues",
    "queues with minimum online quorum",
    "quorum",
    "quorum queues with minimum quorum"};
constexpr NeededBy kByMirrors = {
    "data safety of any classic mirrored queues",
    "classic mirrored queues without online synchronised mirrors",
    "the majority of its nodes",
    "classic mirrored queues without online synchronised mirrors",
    true};

int check_needed(VerbContext& context, const NeededBy& by) {
    const auto found =
        context.client.ask("quorum_critical", {}, context.timeout(std::chrono::seconds{10}));
    if (found.has_error()) return complain(context, found.error());
    if (found->at("alone").as_bool()) return pass_alone(context, by.what);
    context.banner(
        fmt::format("Checking if node {} is critical for {} ...", context.node, by.what));
    json::array queues;
    for (const json::value& queue : found->at("queues").as_array())
        if (!by.classic_alone || queue.at("type") == "classic") queues.push_back(queue);
    if (context.options.formatter == Formatter::json && !queues.empty()) {
        const std::string message = fmt::format("Node {} reported local {}", context.node, by.few);
        context.out << json::serialize(json::object{
                           {"message", message}, {"queues", queues}, {"result", "error"}})
                    << '\n';
        return kExitUnavailable;
    }
    std::string text;
    for (const json::value& queue : queues)
        text += fmt::format(
            "{}{} would lose {} if node {} is stopped",
            text.empty() ? "" : "\n",
            std::string_view(queue.at("readable_name").as_string()),
            by.loss,
            context.node);
    if (!text.empty()) return fail_check(context, text);
    if (found->at("cluster").as_bool() && !by.classic_alone)
        return fail_check(
            context,
            fmt::format("the cluster would lose its quorum if node {} is stopped", context.node));
    return pass(context, fmt::format("Node {} reported no {}", context.node, by.none));
}

/// "value" under its own name beside node and result, as JSON; answers true where that is wanted.
bool print_as_json(VerbContext& context, const char* name, const json::value& value) {
    if (context.options.formatter != Formatter::json) return false;
    context.out << json::serialize(
                       json::object{{name, value}, {"node", context.node}, {"result", "ok"}})
                << '\n';
    return true;
}

struct Endpoint {
    std::string host;
    std::string port;
    std::string protocol;
};

/// Returns the AMQP listeners, or those under another key of the status.
std::vector<Endpoint> endpoints(VerbContext& context, const char* key = "listeners") {
    std::vector<Endpoint> out;
    const json::value& listeners = context.status[key];
    if (!listeners.is_array()) return out;
    for (const json::value& row : listeners.get_array()) {
        const json::object* const object = row.if_object();
        if (!object || !object->contains("host") || !object->contains("port")) continue;
        const json::value* const protocol = object->if_contains("protocol");
        out.push_back(
            {cell_text(object->at("host")),
             cell_text(object->at("port")),
             protocol ? cell_text(*protocol) : "amqp"});
    }
    return out;
}

/// Returns the listeners of AMQP, HTTP, the metrics and the cluster.
std::vector<Endpoint> all_endpoints(VerbContext& context) {
    std::vector<Endpoint> out = endpoints(context);
    for (Endpoint& one : endpoints(context, "other_listeners")) out.push_back(std::move(one));
    return out;
}

std::string ports_of(VerbContext& context) {
    std::string out;
    for (const Endpoint& endpoint : endpoints(context))
        out.append(out.empty() ? "" : ", ").append(endpoint.port);
    return out;
}

/// A wildcard address is tried on loopback.
bool can_connect(const Endpoint& endpoint) {
    std::string host = endpoint.host;
    if (host.size() > 2 && host.front() == '[') host = host.substr(1, host.size() - 2);
    if (host == "::" || host == "0.0.0.0") host = "localhost";
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (::getaddrinfo(host.c_str(), endpoint.port.c_str(), &hints, &found) != 0) return false;
    bool connected = false;
    for (const addrinfo* at = found; at && !connected; at = at->ai_next) {
        const OwnedFd socket{::socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0)};
        connected = socket.get() >= 0 && ::connect(socket.get(), at->ai_addr, at->ai_addrlen) == 0;
    }
    ::freeaddrinfo(found);
    return connected;
}

int check_alarms(VerbContext& context, bool local_only) {
    context.banner(fmt::format(
        "Asking node {} to report any {} resource alarms ...",
        context.node,
        context.options.verb == "alarms" ? "known" : "local"));
    const json::value& alarms = context.status["alarms"];
    if (context.options.verb == "alarms" && print_as_json(context, "alarms", alarms)) return 0;
    std::string text;
    if (alarms.is_array())
        for (const json::value& alarm : alarms.get_array())
            text.append(text.empty() ? "" : ", ").append(cell_text(alarm));
    if (text.empty())
        return pass(
            context,
            fmt::format(
                "Node {} reported no {}",
                context.node,
                local_only ? "local alarms" : "alarms, local or clusterwide"));
    text = fmt::format("Node {} reported alarms: {}", context.node, text);
    return context.options.verb == "alarms" ? pass(context, text) : fail_check(context, text);
}

/// True while the broker imports the files of load_definitions.
bool is_booting(const VerbContext& context) {
    const json::value* const booting = context.status.if_contains("booting");
    return booting && booting->is_bool() && booting->get_bool();
}

/// Returns why the node would not serve its clients, or an empty string.
std::string serving_obstacle(const VerbContext& context) {
    const json::value* const reason = context.status.if_contains("cannot_serve");
    return reason && reason->is_string() ? std::string(reason->get_string()) : std::string();
}

int check_leaders(VerbContext& context) {
    const CtlOptions& options = context.options;
    json::object args;
    if (!options.has("across-all-vhosts")) args["vhost"] = options.vhost;
    if (!options.args.empty()) args["queue_pattern"] = options.args.front();
    context.banner(fmt::format(
        "Checking whether replicated queues have a leader on node {} ...", context.node));
    const auto queues =
        context.client.ask("leaderless_queues", args, context.timeout(std::chrono::seconds{10}));
    if (queues.has_error()) return complain(context, queues.error());
    if (queues->as_array().empty())
        return pass(
            context,
            fmt::format("Node {} reported all queues as having an elected leader", context.node));
    if (options.formatter == Formatter::json) {
        context.out << json::serialize(json::object{{"queues", *queues}, {"result", "error"}})
                    << '\n';
        return kExitUnavailable;
    }
    std::string text;
    for (const json::value& queue : queues->as_array())
        text += fmt::format(
            "{}{} does not have an elected leader",
            text.empty() ? "" : "\n",
            std::string_view(queue.at("readable_name").as_string()));
    return fail_check(context, text);
}

int check_running(VerbContext& context) {
    const std::string& verb = context.options.verb;
    if (verb == "node_health_check")
        context.banner(fmt::format("Checking health of node {} ...", context.node));
    else if (verb == "check_running")
        context.banner(fmt::format("Checking if RabbitMQ is running on node {} ...", context.node));
    else
        context.banner(fmt::format("Asking node {} for its status ...", context.node));
    const json::value* const app = context.status.if_contains("app_running");
    if (is_booting(context) || (app && app->is_bool() && !app->get_bool())) {
        const std::string text = fmt::format(
            "RabbitMQ on node {} is not running or has not fully booted yet (check with "
            "is_booting)",
            context.node);
        return verb == "is_running" ? pass(context, text) : fail_check(context, text);
    }
    if (verb == "node_health_check") {
        std::string obstacle = serving_obstacle(context);
        const json::value* const problems = context.status.if_contains("storage_problems");
        if (problems && problems->is_array()) {
            for (const json::value& problem : problems->get_array()) {
                const std::string text = cell_text(problem);
                if (text != obstacle) obstacle.append(obstacle.empty() ? "" : "\n").append(text);
            }
        }
        if (!obstacle.empty()) return fail_check(context, "Health check failed: " + obstacle);
        return pass(context, "Health check passed");
    }
    return pass(
        context, fmt::format("RabbitMQ on node {} is fully booted and running", context.node));
}

int check_port_connectivity(VerbContext& context) {
    context.banner(fmt::format(
        "Testing TCP connections to all active listeners on node {} ...", context.node));
    for (const Endpoint& endpoint : endpoints(context))
        if (!can_connect(endpoint))
            return fail_check(
                context,
                fmt::format(
                    "Connection attempt to port {} on node {} failed",
                    endpoint.port,
                    context.node));
    return pass(
        context,
        fmt::format(
            "Successfully connected to ports {} on node {}.", ports_of(context), context.node));
}

int check_port_listener(VerbContext& context) {
    const std::string& port = context.options.args.front();
    context.banner(fmt::format(
        "Asking node {} if there's an active listener on port {} ...", context.node, port));
    for (const Endpoint& endpoint : all_endpoints(context))
        if (endpoint.port == port)
            return pass(
                context,
                fmt::format("A listener for port {} is running on node {}.", port, context.node));
    context.err << fmt::format(
        "No listener for port {} is active on node {}. Found listeners that use the following "
        "ports: {}\n",
        port,
        context.node,
        ports_of(context));
    return kExitUnavailable;
}

/// RabbitMQ takes several names for one protocol.
bool names_protocol(std::string_view asked, const std::string& protocol) {
    if (protocol == "amqp/ssl") {
        return asked == "amqp/ssl" || asked == "amqps" || asked == "amqp091/ssl" ||
               asked == "amqp/tls";
    }
    if (asked == "prometheus") return protocol == "http/prometheus";
    return asked == protocol || (protocol == "amqp" && asked == "amqp091");
}

int check_protocol_listener(VerbContext& context) {
    const std::string& protocol = context.options.args.front();
    context.banner(fmt::format(
        "Asking node {} if there's an active listener for protocol {} ...",
        context.node,
        protocol));
    std::string found;
    bool serves = false;
    for (const Endpoint& endpoint : all_endpoints(context)) {
        serves = serves || names_protocol(protocol, endpoint.protocol);
        if (found.find(endpoint.protocol) == std::string::npos)
            found.append(found.empty() ? "" : ", ").append(endpoint.protocol);
    }
    if (serves)
        return pass(
            context,
            fmt::format(
                "A listener for protocol {} is running on node {}.", protocol, context.node));
    return fail_check(
        context,
        fmt::format(
            "No listener for protocol {} is active on node {}. Found listeners for the following "
            "protocols: {}",
            protocol,
            context.node,
            found));
}

json::array certificates(VerbContext& context) {
    const json::value* const all = context.status.if_contains("certificates");
    return all && all->is_array() ? all->get_array() : json::array{};
}

double seconds_in(std::string_view unit) {
    constexpr double kDay = 86'400;
    if (unit.starts_with("day")) return kDay;
    if (unit.starts_with("month")) return 30 * kDay;
    if (unit.starts_with("year")) return 365 * kDay;
    return 7 * kDay;
}

int check_certificate_expiration(VerbContext& context) {
    const auto option = [&](const char* name, const char* fallback) {
        const auto given = context.options.given.find(name);
        return given == context.options.given.end() ? std::string{fallback} : given->second;
    };
    context.banner(fmt::format("Checking certificate expiration on node {} ...", context.node));
    const std::string within = option("within", "4");
    std::string unit = option("unit", "weeks");
    if (within == "1" && unit.ends_with('s')) unit.pop_back();
    std::string expiring;
    for (const json::value& row : certificates(context)) {
        const json::object& one = row.as_object();
        const double left_s =
            one.at("not_after_s").to_number<double>() - one.at("now_s").to_number<double>();
        if (left_s > std::strtod(within.c_str(), nullptr) * seconds_in(unit)) continue;
        expiring +=
            fmt::format("  {} ({})\n", cell_text(one.at("file")), cell_text(one.at("subject")));
    }
    if (!expiring.empty())
        return fail_check(
            context,
            fmt::format(
                "Certificates on node {} expire within {} {}:\n{}",
                context.node,
                within,
                unit,
                expiring));
    return pass(context, fmt::format("No certificates are expiring within {} {}.", within, unit));
}

int list_listeners(VerbContext& context) {
    context.banner(
        fmt::format("Asking node {} to report its protocol listeners ...", context.node));
    json::array rows;
    for (const Endpoint& endpoint : endpoints(context))
        rows.push_back(
            {{"interface", endpoint.host},
             {"node", context.node},
             {"port", std::stoi(endpoint.port)},
             {"protocol", endpoint.protocol},
             {"purpose", listener_purpose(endpoint.protocol)}});
    if (print_as_json(context, "listeners", rows)) return 0;
    for (const Endpoint& endpoint : endpoints(context))
        context.out << fmt::format(
            "Interface: {}, port: {}, protocol: {}, purpose: {}\n",
            endpoint.host,
            endpoint.port,
            endpoint.protocol,
            listener_purpose(endpoint.protocol));
    return 0;
}

}  // namespace

int run_check(VerbContext& context) {
    const std::string& verb = context.options.verb;
    if (verb == "check_port_connectivity") return check_port_connectivity(context);
    if (verb == "check_port_listener") return check_port_listener(context);
    if (verb == "listeners") return list_listeners(context);
    if (verb == "alarms" || verb == "check_alarms") return check_alarms(context, false);
    if (verb == "check_local_alarms") return check_alarms(context, true);
    if (verb == "check_virtual_hosts") {
        context.banner(
            fmt::format("Checking if all vhosts are running on node {} ...", context.node));
        if (const std::string obstacle = serving_obstacle(context); !obstacle.empty())
            return fail_check(context, "Some virtual hosts are down: " + obstacle);
        return pass(context, fmt::format("Node {} reported all vhosts as running", context.node));
    }
    if (verb == "check_protocol_listener") return check_protocol_listener(context);
    if (verb == "check_certificate_expiration") return check_certificate_expiration(context);
    if (verb == "check_if_node_is_quorum_critical") return check_needed(context, kByQuorum);
    if (verb == "check_if_node_is_mirror_sync_critical") return check_needed(context, kByMirrors);
    if (verb == "check_for_quorum_queues_without_an_elected_leader") return check_leaders(context);
    if (verb == "is_booting") {
        context.banner(fmt::format("Asking node {} for its boot status ...", context.node));
        if (is_booting(context))
            return pass(context, fmt::format("RabbitMQ on node {} is booting", context.node));
        return pass(
            context,
            fmt::format(
                "RabbitMQ on node {} is fully booted (check with is_running), stopped or has not "
                "started booting yet",
                context.node));
    }
    return check_running(context);
}

}  // namespace lvt::broker
