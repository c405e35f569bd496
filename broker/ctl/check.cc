// Health checks: what rabbitmq-diagnostics answers in words and exit codes.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/node_status.h"
#include "broker/ctl/verb.h"
#include "cluster/outbound/address.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/text.h"

#include <boost/json/object.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>

namespace lvt::broker {
namespace {

namespace json = boost::json;

int fail_check(VerbContext& context, const std::string& text) {
    return complain(context, {text, kExitUnavailable});
}

/// Queues that would not go on without the node, in the words of a check.
struct NeededBy {
    std::string_view what;
    std::string_view few;
    std::string_view loss;
    std::string_view none;
    std::string_view check;
};
constexpr NeededBy kByQuorum = {
    "quorum of any quorum queues",
    "queues with minimum online quorum",
    "quorum",
    "quorum queues with minimum quorum",
    "node-is-quorum-critical"};
constexpr NeededBy kByMirrors = {
    "data safety of any classic mirrored queues",
    "classic mirrored queues without online synchronised mirrors",
    "the majority of its nodes",
    "classic mirrored queues without online synchronised mirrors",
    "node-is-mirror-sync-critical"};

template <const NeededBy& By>
int check_needed(VerbContext& context) {
    const auto found = health_check(context, By.check);
    if (found.has_error()) return complain(context, found.error());
    context.banner(
        fmt::format("Checking if node {} is critical for {} ...", context.node, By.what));
    if (string_field(*found, "reason") == "single node cluster")
        return context.print(
            context.expand("Node {node} seems to be the only one in a single node cluster, the "
                           "check does not apply"));
    const json::array& queues = array_field(*found, "queues");
    if (context.wants_json() && !queues.empty()) {
        const std::string message = fmt::format("Node {} reported local {}", context.node, By.few);
        context.print_json({{"message", message}, {"queues", queues}, {"result", "error"}});
        return kExitUnavailable;
    }
    std::string text;
    for (const json::value& queue : queues)
        text += fmt::format(
            "{}{} would lose {} if node {} is stopped",
            text.empty() ? "" : "\n",
            shown_text(queue.at("readable_name")),
            By.loss,
            context.node);
    if (!text.empty()) return fail_check(context, text);
    if (!has_passed(*found))
        return fail_check(
            context,
            fmt::format("the cluster would lose its quorum if node {} is stopped", context.node));
    return context.print(fmt::format("Node {} reported no {}", context.node, By.none));
}

/// Prints JSON with the value under its own name, beside node and result.
int print_named(VerbContext& context, const char* name, const json::value& value) {
    return context.print_json({{name, value}, {"node", context.node}, {"result", "ok"}});
}

/// A wildcard address is tried on loopback.
bool can_connect(std::string host, const std::string& port, Milliseconds timeout) {
    if (host.size() > 2 && host.front() == '[') host = host.substr(1, host.size() - 2);
    if (host == "::" || host == "0.0.0.0") host = "localhost";
    const auto number = parse_number<std::uint16_t>(port);
    return number && connect_blocking(host, *number, timeout).has_value();
}

/// Joins the different values of a list with commas.
std::string listed(const json::array& values) {
    std::vector<std::string> texts;
    for (const json::value& value : values)
        if (std::ranges::count(texts, shown_text(value)) == 0) texts.push_back(shown_text(value));
    return fmt::to_string(fmt::join(texts, ", "));
}

template <bool Fails, bool LocalOnly = false>
int check_alarms(VerbContext& context) {
    const ControlReply report = health_check(context, LocalOnly ? "local-alarms" : "alarms");
    if (report.has_error()) return complain(context, report.error());
    const json::array& alarms = array_field(*report, "alarms");
    if (!Fails && context.wants_json()) {
        json::object out{{"alarms", alarm_names(alarms)}, {"node", context.node}, {"result", "ok"}};
        if (!alarms.empty()) out["node_alarms"] = alarms;
        return context.print_json(out);
    }
    const char* const none = LocalOnly ? "local alarms" : "alarms, local or clusterwide";
    if (alarms.empty())
        return context.print(fmt::format("Node {} reported no {}", context.node, none));
    const std::string text = fmt::format(
        "Node {} reported alarms: {}", context.node, fmt::join(alarm_texts(alarms), ", "));
    return Fails ? fail_check(context, text) : context.print(text);
}

/// True while the broker imports the files of load_definitions.
bool is_booting(const VerbContext& context) { return is_true_field(context.status, "booting"); }

int check_leaders(VerbContext& context) {
    const CtlOptions& options = context.options;
    const ControlReply report = health_check(
        context,
        fmt::format(
            "quorum-queues-without-elected-leaders/{}{}",
            options.has("across-all-vhosts") ? "all-vhosts" : "vhost/{vhost}",
            options.args.empty() ? "" : "/pattern/{0}"));
    if (report.has_error())
        return complain(context, explain_vhost(context, report.error()).error());
    const json::array& queues = array_field(*report, "queues");
    if (queues.empty())
        return context.print(
            fmt::format("Node {} reported all queues as having an elected leader", context.node));
    if (options.formatter == Formatter::json) {
        context.print_json(json::object{{"queues", queues}, {"result", "error"}});
        return kExitUnavailable;
    }
    std::string text;
    for (const json::value& queue : queues)
        text += fmt::format(
            "{}{} does not have an elected leader",
            text.empty() ? "" : "\n",
            shown_text(queue.at("readable_name")));
    return fail_check(context, text);
}

template <bool Fails>
int check_running(VerbContext& context) {
    if (!is_booting(context) && context.status["app_running"] != json::value(false))
        return context.print(context.expand("RabbitMQ on node {node} is fully booted and running"));
    const std::string text = context.expand(
        "RabbitMQ on node {node} is not running or has not fully booted yet (check with "
        "is_booting)");
    return Fails ? fail_check(context, text) : context.print(text);
}

int check_booting(VerbContext& context) {
    return context.print(context.expand(
        is_booting(context) ? "RabbitMQ on node {node} is booting"
                            : "RabbitMQ on node {node} is fully booted (check with is_running), "
                              "stopped or has not started booting yet"));
}

int check_health(VerbContext& context) {
    if (is_booting(context)) return check_running<true>(context);
    std::string obstacle = string_field(context.status, "cannot_serve");
    if (const json::array* const problems = context.status["storage_problems"].if_array()) {
        for (const json::value& problem : *problems) {
            const std::string text = cell_text(problem);
            if (text != obstacle) obstacle.append(obstacle.empty() ? "" : "\n").append(text);
        }
    }
    if (!obstacle.empty()) return fail_check(context, "Health check failed: " + obstacle);
    return context.print("Health check passed");
}

int check_login_backends(VerbContext& context) {
    const ControlReply report = health_check(context, "login-backends");
    if (report.has_error()) return complain(context, report.error());
    std::string lines;
    for (const json::value& problem : array_field(*report, "problems"))
        lines.append("\n").append(cell_text(problem));
    if (!lines.empty()) return fail_check(context, "Some login backends do not work:" + lines);
    return context.print(context.expand("Node {node} reported no failing login backend"));
}

int check_vhosts(VerbContext& context) {
    const ControlReply report = health_check(context, "virtual-hosts");
    if (report.has_error()) return complain(context, report.error());
    if (!has_passed(*report)) return fail_check(context, string_field(*report, "reason"));
    return context.print(context.expand("Node {node} reported all vhosts as running"));
}

/// The port for other members is left out, because it logs a client that does not log in.
int check_port_connectivity(VerbContext& context) {
    json::array ports;
    for (const json::value& listener : array_field(context.status, "listeners")) {
        if (listener.at("protocol") == "clustering") continue;
        const std::string host =
            context.options.value_or("address", string_field(listener, "interface").c_str());
        const std::string port = cell_text(ports.emplace_back(listener.at("port")));
        if (!can_connect(host, port, context.timeout(kDefaultTimeout).value_or(kDefaultTimeout)))
            return fail_check(
                context,
                fmt::format("Connection attempt to port {} on node {} failed", port, context.node));
    }
    return context.print(
        fmt::format("Successfully connected to ports {} on node {}.", listed(ports), context.node));
}

int check_port_listener(VerbContext& context) {
    const ControlReply report = health_check(context, "port-listener/{0}");
    if (report.has_error()) return complain(context, report.error());
    if (has_passed(*report))
        return context.print(context.expand("A listener for port {0} is running on node {node}."));
    context.err << context.expand(
                       "No listener for port {0} is active on node {node}. Found listeners that "
                       "use the following ports: ")
                << listed(array_field(*report, "ports")) << '\n';
    return kExitUnavailable;
}

int check_protocol_listener(VerbContext& context) {
    const ControlReply report = health_check(context, "protocol-listener/{0}");
    if (report.has_error()) return complain(context, report.error());
    if (has_passed(*report))
        return context.print(
            context.expand("A listener for protocol {0} is running on node {node}."));
    return fail_check(
        context,
        context.expand("No listener for protocol {0} is active on node {node}. Found listeners for "
                       "the following protocols: ") +
            listed(array_field(*report, "protocols")));
}

/// Accepts a unit in any case, abbreviated or in the plural. Returns 0 for an unknown one.
double seconds_in(std::string_view unit) {
    constexpr std::pair<std::string_view, double> kDays[] = {
        {"week", 7}, {"day", 1}, {"month", 30}, {"year", 365}};
    const std::string given = lower_case(unit);
    for (const auto& [name, days] : kDays)
        if (given.starts_with(name) || name.starts_with(given)) return days * 86'400;
    return 0;
}

int check_certificate_expiration(VerbContext& context) {
    const std::string within = context.options.value_or("within", "4");
    std::string unit = context.options.value_or("unit", "weeks");
    if (within == "1" && unit.ends_with('s')) unit.pop_back();
    const double days = parse_number<double>(within).value_or(0) * seconds_in(unit) / 86'400;
    const ControlReply report =
        health_check(context, fmt::format("certificate-expiration/{:f}/days", days));
    if (report.has_error()) return complain(context, report.error());
    std::string expiring;
    for (const json::value& one : array_field(context.status, "certificates"))
        if (std::ranges::count(array_field(*report, "expired"), one.at("file")) > 0)
            expiring += fmt::format(
                "  {} ({})\n", shown_text(one.at("file")), shown_text(one.at("subject")));
    if (!expiring.empty())
        return fail_check(
            context,
            fmt::format(
                "Certificates on node {} expire within {} {}:\n{}",
                context.node,
                within,
                unit,
                expiring));
    return context.print(fmt::format("No certificates are expiring within {} {}.", within, unit));
}

int list_listeners(VerbContext& context) {
    const json::array rows = listeners_of(context.status);
    if (context.wants_json()) return print_named(context, "listeners", rows);
    print_listeners(context.out, rows);
    return 0;
}

std::optional<ArgumentFault> check_port(const CtlOptions& options) {
    const std::string& port = options.args.front();
    if (!port.empty() && port.find_first_not_of("0123456789") == std::string::npos)
        return std::nullopt;
    return ArgumentFault{"Bad argument: Argument must be a positive integer", kExitData};
}

std::optional<ArgumentFault> check_period(const CtlOptions& options) {
    if (seconds_in(options.value_or("unit", "weeks")) == 0)
        return ArgumentFault{"--unit must be days, weeks, months or years"};
    // A period may have a fraction.
    if (parse_number<double>(options.value_or("within", "4")) > 0) return std::nullopt;
    return check_counts(options, "within");
}

constexpr CtlVerb kCheckVerbs[] = {
    {{"alarms"},
     {VerbGroup::basics, "Lists the memory and disk alarms of all nodes"},
     "Asking node {node} to report any known resource alarms ...",
     {.run = check_alarms<false>}},
    {{"check_alarms"},
     {VerbGroup::checks, "Fails if any node has a memory or disk alarm"},
     "Asking node {node} to report any local resource alarms ...",
     {.run = check_alarms<true>}},
    {{"check_local_alarms"},
     {VerbGroup::checks, "Fails if this node has a memory or disk alarm"},
     "Asking node {node} to report any local resource alarms ...",
     {.run = check_alarms<true, true>}},
    {{"check_running"},
     {VerbGroup::checks, "Fails if the broker has not started"},
     "Checking if RabbitMQ is running on node {node} ...",
     {.run = check_running<true>, .app = App::any}},
    {{"check_virtual_hosts"},
     {VerbGroup::checks, "Fails if a virtual host is down"},
     "Checking if all vhosts are running on node {node} ...",
     {.run = check_vhosts}},
    {{"check_port_connectivity", "[--address <address>]", 0, 0, "address"},
     {VerbGroup::checks, "Connects to every port for clients", "--address 127.0.0.1"},
     "Testing TCP connections to all active listeners on node {node} ...",
     {.run = check_port_connectivity}},
    {{"check_port_listener", "<port>", 1, 1},
     {VerbGroup::checks, "Fails if nothing listens on the port", "5672"},
     "Asking node {node} if there's an active listener on port {0} ...",
     {.run = check_port_listener, .check = check_port}},
    {{"check_protocol_listener", "<protocol>", 1, 1},
     {VerbGroup::checks, "Fails if nothing listens for the protocol", "amqp"},
     "Asking node {node} if there's an active listener for protocol {0} ...",
     {.run = check_protocol_listener}},
    {{"check_certificate_expiration", "[--within <period>] [--unit <unit>]", 0, 0, "within unit"},
     {VerbGroup::checks, "Fails if a certificate expires soon", "--within 2 --unit weeks"},
     "Checking certificate expiration on node {node} ...",
     {.run = check_certificate_expiration, .check = check_period}},
    {{"check_if_node_is_quorum_critical"},
     {VerbGroup::checks, "Fails if queues would lose their quorum without the node"},
     "",
     {.run = check_needed<kByQuorum>}},
    {{"check_if_node_is_mirror_sync_critical"},
     {VerbGroup::checks, "Fails if mirrored queues would lose messages without the node"},
     "",
     {.run = check_needed<kByMirrors>}},
    {{"check_for_quorum_queues_without_an_elected_leader",
      "[--vhost <vhost>] [--across-all-vhosts] [<pattern>]",
      0,
      1,
      "across-all-vhosts"},
     {VerbGroup::checks, "Fails if a replicated queue has no leader", "--across-all-vhosts"},
     "Checking whether replicated queues have a leader on node {node} ...",
     {.run = check_leaders}},
    {{"is_running"},
     {VerbGroup::checks, "Checks whether the broker has started"},
     "Asking node {node} for its status ...",
     {.run = check_running<false>, .app = App::any}},
    {{"is_booting"},
     {VerbGroup::checks, "Checks whether the broker is starting"},
     "Asking node {node} for its boot status ...",
     {.run = check_booting, .app = App::any}},
    {{"listeners"},
     {VerbGroup::basics, "Lists the open ports"},
     "Asking node {node} to report its protocol listeners ...",
     {.run = list_listeners}},
    {{"check_login_backends"},
     {VerbGroup::checks, "Fails if a login backend is disabled, or its last request has failed"},
     "Checking the login backends of node {node} ...",
     {.run = check_login_backends}},
    {{"node_health_check"},
     {VerbGroup::checks, "Fails if the node cannot serve its clients, or has damaged data"},
     "Checking health of node {node} ...",
     {.run = check_health}},
};

}  // namespace

std::span<const CtlVerb> check_verbs() { return kCheckVerbs; }

}  // namespace lvt::broker
