#include "broker/ctl/verb.h"

#include "broker/config/feature.h"
#include "broker/config/values.h"
#include "broker/core/api/nested_json.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/node_status.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/split.h"
#include "protocol/base/text.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::int64_t kCountMax = 1'000'000'000;
constexpr std::string_view kVhostColumns =
    "name tracing cluster_state description tags default_queue_type protected_from_deletion";

int run_ping(VerbContext& context) {
    const auto timeout = context.timeout(kDefaultTimeout);
    context.banner(fmt::format(
        "Will ping {}. This asks the broker behind its control socket. Timeout: {} ms.",
        context.node,
        timeout ? std::to_string(timeout->count()) : "infinity"));
    // The broker has answered the request for its status.
    return context.print("Ping succeeded");
}

int run_await_startup(VerbContext& context) {
    const auto failure =
        await_startup(context.client, context.options.timeout.value_or(Milliseconds{300'000}));
    return failure ? complain(context, *failure) : 0;
}

int run_status(VerbContext& context) {
    if (context.wants_json()) return context.print_json(rabbitmq_status(context.status));
    print_status(context.out, context.status, memory_unit_name(context.options));
    return 0;
}

int run_server_version(VerbContext& context) {
    return context.print(cell_text(context.status["version"]));
}

template <bool Shutdown>
int run_stop(VerbContext& context) {
    const std::string pid = cell_text(context.status["pid"]);
    context.banner(
        Shutdown
            ? fmt::format("Shutting down RabbitMQ node {} running at PID {}", context.node, pid)
            : fmt::format("Stopping and halting node {} ...", context.node));
    const auto answer = context.ask("POST /ctl/stop");
    if (answer.has_error()) return complain(context, answer.error());
    if (context.options.has("no-wait")) return 0;
    if (Shutdown) context.banner(fmt::format("Waiting for PID {} to terminate", pid));
    if (!context.client.wait_until_gone(context.timeout(kNoTimeout)))
        return complain(
            context, {fmt::format("the broker with PID {} is still running", pid), kExitTimeout});
    if (Shutdown)
        context.banner(fmt::format(
            "RabbitMQ node {} running at PID {} successfully shut down", context.node, pid));
    return 0;
}

int run_list_vhosts(VerbContext& context) {
    const std::vector<std::string> columns = columns_of(context.verb, context.options);
    return send_request(
        context, {}, fmt::format("GET /vhosts?columns={}", fmt::join(columns, ",")));
}

int print_users(VerbContext& context, json::array& users) {
    json::array rows;
    for (const json::value& user : users)
        rows.push_back(json::object{{"user", user.at("name")}, {"tags", user.at("tags")}});
    return context.print_table(rows, context.verb.action.columns);
}

/// Adds the fields that the verb's row names. Returns false if an operand is not JSON.
bool add_fields(const VerbAction& action, const CtlOptions& options, json::object& body) {
    for (std::string name : names_in(action.sends)) {
        if (name.starts_with("--")) {
            const auto given = options.given.find(name.erase(0, 2));
            if (given == options.given.end()) continue;
            const bool has_value =
                std::ranges::find(kVerbOptions, name, &VerbOption::name)->takes_value;
            std::ranges::replace(name, '-', '_');
            body[name] = has_value ? json::value(given->second) : json::value(true);
            continue;
        }
        const std::string& operand = options.args.at(static_cast<std::size_t>(name.back() - '0'));
        const bool is_json = name.contains(':');
        name.resize(name.size() - 2);
        boost::system::error_code error;
        body[name] = is_json ? json::parse(operand, error) : json::value(operand);
        if (error || has_infinite_number(body[name])) return false;
    }
    return true;
}

constexpr CtlVerb kVerbs[] = {
    {{"help", "[<command>] [--list-commands]", 0, 1, "list-commands"},
     {VerbGroup::basics,
      "Shows the usage, the options and an example of a command",
      "list_queues"}},
    {{"version"}, {VerbGroup::basics, "Shows the version of this program"}},
    {{"ping"},
     {VerbGroup::checks, "Checks that the broker responds"},
     "",
     {.run = run_ping, .app = App::any}},
    {{"status", "[--unit <bytes | mb | gb>]", 0, 0, "unit"},
     {VerbGroup::basics, "Shows the node's memory, disk, alarms, totals and listeners"},
     "Status of node {node} ...",
     {.run = run_status, .check = check_memory_unit}},
    {{"await_startup"},
     {VerbGroup::node, "Waits until the broker has started", "--timeout 60"},
     "",
     {.run = run_await_startup, .app = App::any}},
    {{"stop", "[--idempotent] [<pidfile>]", 0, 1, "idempotent"},
     {VerbGroup::node, "Stops the broker; waits until its process has exited"},
     "",
     {.run = run_stop<false>, .app = App::any}},
    {{"shutdown", "[--wait | --no-wait]", 0, 1, "wait no-wait"},
     {VerbGroup::node, "The same as stop", "--no-wait"},
     "",
     {.run = run_stop<true>, .app = App::any}},
    {{"environment"},
     {VerbGroup::basics, "Shows every setting and its source"},
     "Application environment of node {node} ...",
     {.route = "GET /ctl/environment", .table = "key value source", .app = App::any}},
    {{"server_version"},
     {VerbGroup::basics, "Shows the RabbitMQ version that the broker reports to clients"},
     "Asking node {node} for its RabbitMQ version...",
     {.run = run_server_version, .app = App::any}},
    {{"list_vhosts", "[<column> ...]", 0, kAnyNumber},
     {VerbGroup::access, "Lists virtual hosts", "name description"},
     "Listing vhosts ...",
     {.route = "GET /vhosts",
      .run = run_list_vhosts,
      .columns = kVhostColumns,
      .columns_shown = 1}},
    {{"list_users"},
     {VerbGroup::access, "Lists the users and their tags"},
     "Listing users ...",
     {.route = "GET /users", .print_list = print_users, .columns = "user tags"}},
};

}  // namespace

std::optional<Milliseconds> VerbContext::timeout(Milliseconds fallback) const {
    const Milliseconds chosen = options.timeout.value_or(fallback);
    return chosen == kNoTimeout ? std::nullopt : std::optional{chosen};
}

void VerbContext::banner(const std::string& line) const {
    if (!options.no_banner()) out << shown_lines(line) << '\n';
}

std::string VerbContext::expand(std::string_view pattern, const json::value& reply) const {
    std::vector<std::string> operands = options.args;
    operands.resize(3);
    return fmt::format(
        fmt::runtime(pattern),
        operands[0],
        operands[1],
        operands[2],
        fmt::arg("node", node),
        fmt::arg("vhost", options.vhost),
        fmt::arg("reply", cell_text(reply)));
}

int VerbContext::print(const std::string& message) const {
    print_message(out, message, options);
    return 0;
}

int VerbContext::print_json(const json::value& value) const {
    out << shown_json(value) << '\n';
    return 0;
}

int VerbContext::print_result(const json::value& value) const {
    return print_json(json::object{{"node", node}, {"result", "ok"}, {"value", value}});
}

int VerbContext::print_table(const json::array& rows, std::string_view columns) const {
    print_rows(out, rows, names_in(columns), options);
    return 0;
}

ControlReply VerbContext::ask(
    std::string_view route, const json::object& body, Milliseconds fallback) const {
    std::vector<std::string> operands = options.args;
    operands.resize(3);
    const std::string expanded = fmt::format(
        fmt::runtime(route),
        percent_encoded(operands[0]),
        percent_encoded(operands[1]),
        percent_encoded(operands[2]),
        fmt::arg("node", percent_encoded(node)),
        fmt::arg("vhost", percent_encoded(options.vhost)));
    return client.ask(expanded, body, timeout(fallback));
}

bool VerbContext::exists(std::string_view path) const {
    const ControlReply reply = ask(fmt::format("GET {}", path));
    return reply.has_value() || reply.error().status != 404;
}

std::optional<ControlFailure> fault_of_vhost(const VerbContext& context) {
    if (context.exists("/vhost-limits/{vhost}")) return std::nullopt;
    return ControlFailure{context.expand("Virtual host '{vhost}' does not exist"), kExitData};
}

ControlReply explain_vhost(VerbContext& context, const ControlFailure& failure) {
    if (failure.status != 404 || !context.verb.usage.contains("--vhost")) return failure;
    return fault_of_vhost(context).value_or(failure);
}

ControlReply explain_definition(VerbContext& context, const ControlFailure& failure) {
    constexpr std::string_view kHeading = "Validation failed\n\n";
    if (failure.status == 404)
        return fault_of_vhost(context).value_or(
            ControlFailure{"Parameter does not exist", kExitUnavailable});
    if (failure.status != 400) return failure;
    const std::string& text = failure.message;
    return ControlFailure{
        text.starts_with(kHeading) ? text : fmt::format("{}{}\n", kHeading, text),
        kExitUnavailable};
}

ControlReply health_check(const VerbContext& context, std::string_view path) {
    ControlReply reply = context.ask(fmt::format("GET /health/checks/{}", path));
    if (reply.has_error() && string_field(reply.error().body, "status") == "failed")
        return reply.error().body;
    return reply;
}

bool has_passed(const json::value& report) { return string_field(report, "status") == "ok"; }

Compatibility compatibility_of(const VerbContext& context) {
    return is_true_field(context.status, "is_rabbitmq_4") ? Compatibility::rabbitmq_4_2()
                                                          : Compatibility();
}

void serialize_column(json::array& rows, std::string_view column) {
    for (json::value& row : rows) row.at(column) = json::serialize(row.at(column));
}

int run_verb(VerbContext& context) {
    const CtlVerb& verb = context.verb;
    if (!verb.banner.empty()) context.banner(context.expand(verb.banner));
    // The broker checks the virtual host of the verbs that work in one.
    if (!verb.usage.contains("--vhost") && context.options.vhost_given)
        if (const auto fault = fault_of_vhost(context)) return complain(context, *fault);
    return verb.action.run ? verb.action.run(context) : send_request(context);
}

ControlReply request_of(VerbContext& context, json::object body, std::string_view route) {
    const VerbAction& action = context.verb.action;
    if (!add_fields(action, context.options, body))
        return ControlFailure{"JSON decoding error. Reason: badarg", kExitUnavailable};
    ControlReply reply = context.ask(route.empty() ? action.route : route, body);
    if (reply.has_value() || reply.error().status == 0) return reply;
    return (action.explain ? action.explain : explain_vhost)(context, reply.error());
}

int send_request(VerbContext& context, json::object body, std::string_view route) {
    const VerbAction& action = context.verb.action;
    ControlReply reply = request_of(context, std::move(body), route);
    if (reply.has_error()) return complain(context, reply.error());
    if (action.print) return action.print(context, *reply);
    if (!action.outcome.empty()) return context.print(context.expand(action.outcome, *reply));
    if (!action.print_list && action.table.empty() && action.columns.empty())
        return finish(context);
    json::array* const rows = reply->if_array();
    if (!rows) return complain(context, {"the broker's reply is malformed", kExitSoftware});
    if (action.print_list) return action.print_list(context, *rows);
    if (!action.table.empty()) return context.print_table(*rows, action.table);
    print_rows(context.out, *rows, columns_of(context.verb, context.options), context.options);
    return 0;
}

int complain(VerbContext& context, const ControlFailure& failure) {
    const std::string_view bare = context.verb.action.bare_errors;
    if (!bare.empty() && failure.message.starts_with(bare))
        context.err << shown_lines(failure.message) << '\n';
    else if (failure.exit_code == kExitTimeout)
        context.err << fmt::format(
            "Error: operation {} on node {} timed out. Timeout value used: {}\n",
            context.options.verb,
            context.node,
            context.options.timeout.value_or(kDefaultTimeout).count());
    else
        context.err << "Error:\n" << shown_lines(failure.message) << '\n';
    return failure.exit_code;
}

void warn(VerbContext& context, const boost::json::value& reply) {
    for (const boost::json::value& warning : array_field(reply, "warnings"))
        context.err << "Warning: " << shown_text(warning) << '\n';
}

int print_warnings(VerbContext& context, boost::json::value& reply) {
    warn(context, reply);
    return finish(context);
}

int finish(VerbContext& context) {
    if (!context.wants_json()) return 0;
    return context.print_json(json::object{{"node", context.node}, {"result", "ok"}});
}

std::span<const CtlVerb> verbs() {
    static const std::vector<CtlVerb> all = [] {
        std::vector<CtlVerb> gathered(std::begin(kVerbs), std::end(kVerbs));
        for (const auto part :
             {check_verbs(),
              list_verbs(),
              operate_verbs(),
              admin_verbs(),
              definition_verbs(),
              cluster_verbs(),
              node_verbs(),
              wait_verbs(),
              deprecated_verbs(),
              drain_verbs(),
              route_verbs(),
              link_verbs(),
              message_verbs(),
              diagnostic_verbs(),
              encryption_verbs(),
              eval_verbs(),
              script_verbs(),
              stream_verbs(),
              quorum_verbs()})
            gathered.insert(gathered.end(), part.begin(), part.end());
        for (const Feature* const one : features())
            if (one->verbs) std::ranges::copy(one->verbs(), std::back_inserter(gathered));
        return gathered;
    }();
    return all;
}

const CtlVerb* find_verb(std::string_view name) {
    const auto all = verbs();
    const auto found = std::find_if(
        all.begin(), all.end(), [&](const CtlVerb& verb) { return verb.name == name; });
    return found == all.end() ? nullptr : &*found;
}

std::vector<std::string> names_in(std::string_view list) {
    const std::vector<std::string_view> names = split(list, ' ');
    return {names.begin(), names.end()};
}

std::vector<std::string> split_columns(const std::vector<std::string>& args) {
    std::vector<std::string> out;
    for (const std::string& arg : args)
        for (const std::string_view column : split(arg, ',')) out.emplace_back(column);
    return out;
}

std::vector<std::string> columns_of(const CtlVerb& verb, const CtlOptions& options) {
    if (options.has("verbose")) return names_in(verb.action.columns);
    if (verb.args_max == kAnyNumber && !options.args.empty()) return split_columns(options.args);
    std::vector<std::string> columns = names_in(verb.action.columns);
    if (verb.action.columns_shown > 0) columns.resize(verb.action.columns_shown);
    return columns;
}

std::optional<ArgumentFault> check_counts(const CtlOptions& options, std::string_view names) {
    for (const std::string& name : names_in(names))
        if (options.has(name) && count_option(options, name, -1) < 0)
            return ArgumentFault{fmt::format(
                "Invalid options for this command:\n--{} : {}", name, options.given.at(name))};
    return std::nullopt;
}

std::optional<ArgumentFault> check_memory_unit(const CtlOptions& options) {
    if (memory_unit(memory_unit_name(options)) > 0) return std::nullopt;
    return ArgumentFault{"The unit is not supported. Use one of: bytes, mb, gb"};
}

std::int64_t count_option(
    const CtlOptions& options, const std::string& name, std::int64_t fallback) {
    std::int64_t count = 0;
    return parse_integer(options.value_or(name, ""), 0, kCountMax, count).empty() ? count
                                                                                  : fallback;
}

}  // namespace lvt::broker
