// Verbs about runtime parameters, feature flags, the log, upgrades, and a report of everything.
#include "broker/auth/password_hash.h"
#include "broker/core/topology/vhost_parameter.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "cluster/outbound/uri_secrets.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/random.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iostream>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::string_view kLogLevels[] = {"debug", "info", "warning", "error", "critical", "none"};

/// Returns a parameter's JSON as it was typed, unless it has a password. JSON may escape any
/// character, so the passwords are searched in its canonical form.
std::string shown_value(const std::string& typed) {
    boost::system::error_code error;
    const json::value value = json::parse(typed, error);
    const std::string canonical = error ? typed : json::serialize(value);
    const std::string hidden = hide_passwords(canonical);
    return hidden == canonical ? typed : hidden;
}

/// Only an import accepts the component federation, whose parameters are stored but have no effect.
int import_parameter(VerbContext& context) {
    if (const auto fault = fault_of_vhost(context)) return complain(context, *fault);
    const std::vector<std::string>& args = context.options.args;
    boost::system::error_code error;
    const json::object parameter{
        {"vhost", context.options.vhost},
        {"component", args[0]},
        {"name", args[1]},
        {"value", json::parse(args[2], error)}};
    if (error) return complain(context, {"JSON decoding error. Reason: badarg", kExitUnavailable});
    ControlReply reply = context.ask("POST /definitions", {{"parameters", json::array{parameter}}});
    if (reply.has_error()) reply = explain_definition(context, reply.error());
    return reply.has_error() ? complain(context, reply.error()) : print_warnings(context, *reply);
}

int run_set_parameter(VerbContext& context) {
    context.banner(
        context.expand(R"(Setting runtime parameter "{1}" for component "{0}" to ")") +
        shown_value(context.options.args[2]) + context.expand(R"(" in vhost "{vhost}" ...)"));
    return context.options.args[0] == "federation" ? import_parameter(context)
                                                   : send_request(context);
}

/// Hides access keys, and the passwords in the URIs of any other parameter.
void hide_secrets(json::array& parameters) {
    for (json::value& row : parameters) {
        json::object& parameter = row.as_object();
        const json::value* const component = parameter.if_contains("component");
        const bool is_key = component && cell_text(*component) == kAccessKeyComponent;
        json::value& value = parameter["value"];
        value = is_key ? Bytes(kHiddenPassword) : hide_passwords(cell_text(value));
    }
}

int print_parameters(VerbContext& context, json::array& rows) {
    serialize_column(rows, "value");
    if (context.is_report) hide_secrets(rows);
    return context.print_table(rows, context.verb.action.columns);
}

int print_vhost_parameters(VerbContext& context, json::array& all) {
    if (const auto fault = fault_of_vhost(context)) return complain(context, *fault);
    json::array rows;
    for (const json::value& row : all) {
        if (string_field(row, "vhost") != context.options.vhost) continue;
        // Scripts expect the limits in the first row.
        rows.insert(row.at("component") == "vhost-limits" ? rows.begin() : rows.end(), row);
    }
    return print_parameters(context, rows);
}

/// A global parameter belongs to no virtual host, and rabbitmqctl gives its errors no heading.
ControlReply explain_global(VerbContext& /*context*/, const ControlFailure& failure) {
    return ControlFailure{
        failure.status == 404 ? "Parameter does not exist" : failure.message, kExitUnavailable};
}

/// All flags are always enabled, so only an unknown one fails.
int run_enable_feature_flag(VerbContext& context) {
    const std::string& flag = context.options.args.front();
    if (flag == "all") {
        context.banner("Enabling all feature flags ...");
        return finish(context);
    }
    context.banner(fmt::format("Enabling feature flag \"{}\" ...", flag));
    const auto answer = context.ask("GET /feature-flags");
    if (answer.has_error()) return complain(context, answer.error());
    const json::array* const rows = answer->if_array();
    const bool is_there = rows && std::ranges::any_of(*rows, [&flag](const json::value& row) {
                              return cell_text(row.as_object().at("name")) == flag;
                          });
    if (is_there) return finish(context);
    return complain(
        context,
        {fmt::format("This feature flag is not supported by node {}", context.node), kExitUsage});
}

int run_set_log_level(VerbContext& context) {
    const std::string& level = context.options.args.front();
    if (std::ranges::find(kLogLevels, level) == std::end(kLogLevels))
        return complain(
            context,
            {fmt::format(
                 "level {} is not supported. Try one of {}", level, fmt::join(kLogLevels, ", ")),
             kExitUnavailable});
    context.banner(fmt::format("Setting log level to \"{}\" ...", level));
    return send_request(context);
}

int run_hash_password(const CtlOptions& options, std::ostream& out, std::ostream&) {
    std::string password;
    if (options.args.empty()) {
        if (!options.no_banner()) out << "Password: \n" << std::flush;
        std::getline(std::cin, password);
    } else {
        password = options.args.front();
    }
    if (!options.no_banner()) out << "Will hash the provided password ...\n";
    SystemRandom random;
    print_message(out, hash_password(password, random, PasswordHashing::sha256), options);
    return 0;
}

std::optional<ArgumentFault> check_no_empty_word(const CtlOptions& options) {
    if (options.args.empty() || !options.args.front().empty()) return std::nullopt;
    const char* const what = options.verb == "hash_password" ? "password" : "feature_flag";
    return ArgumentFault{
        fmt::format("Bad argument: {} cannot be an empty string.", what), kExitData};
}

/// Runs one verb of the report, with all its columns.
void report_one(VerbContext& context, std::string_view name, const std::string& vhost) {
    const CtlVerb& verb = *find_verb(name);
    CtlOptions options = context.options;
    options.verb = name;
    options.vhost = vhost;
    options.args = names_in(verb.action.columns);
    VerbContext part{
        verb, options, context.client, context.node, context.status, context.out, context.err};
    part.is_report = true;
    context.out << '\n';
    // A verb that fails prints its error, and the report continues.
    run_verb(part);
}

int run_report(VerbContext& context) {
    for (const char* const name :
         {"status", "cluster_status", "environment", "list_connections", "list_channels"})
        report_one(context, name, context.options.vhost);
    const auto vhosts = context.ask("GET /vhosts?columns=name");
    if (vhosts.has_error()) return complain(context, vhosts.error());
    for (const json::value& vhost : vhosts->as_array())
        for (const char* const name :
             {"list_queues",
              "list_exchanges",
              "list_bindings",
              "list_permissions",
              "list_policies",
              "list_global_parameters",
              "list_parameters"})
            report_one(context, name, cell_text(vhost.as_object().at("name")));
    return 0;
}

std::optional<ArgumentFault> check_report(const CtlOptions& options) {
    if (options.formatter == Formatter::table) return std::nullopt;
    return ArgumentFault{"Only report formatter is supported"};
}

constexpr CtlVerb kNodeVerbs[] = {
    {{"set_cluster_name", "<name>", 1, 1},
     {VerbGroup::cluster, "Sets the cluster name", "shop"},
     "Setting cluster name to {0} ...",
     {.route = "PUT /cluster-name", .sends = "name=0", .explain = explain_global}},
    {{"set_parameter", "[--vhost <vhost>] <component_name> <name> <value>", 3, 3},
     {VerbGroup::policies,
      "Sets a parameter of a virtual host, such as a shovel",
      R"(federation-upstream central '{"uri": "amqp://central"}')"},
     "",
     {.route = "PUT /parameters/{0}/{vhost}/{1}",
      .sends = "value:2",
      .print = print_warnings,
      .run = run_set_parameter,
      .explain = explain_definition}},
    {{"clear_parameter", "[--vhost <vhost>] <component_name> <name>", 2, 2},
     {VerbGroup::policies, "Deletes a parameter of a virtual host", "federation-upstream central"},
     "Clearing runtime parameter \"{1}\" for component \"{0}\" on vhost \"{vhost}\" ...",
     {.route = "DELETE /parameters/{0}/{vhost}/{1}", .explain = explain_definition}},
    {{"list_parameters", "[--vhost <vhost>] [--no-table-headers]"},
     {VerbGroup::policies, "Lists runtime parameters for a virtual host"},
     "Listing runtime parameters for vhost \"{vhost}\" ...",
     {.route = "GET /parameters",
      .print_list = print_vhost_parameters,
      .columns = "component name value"}},
    {{"set_global_parameter", "<name> <value>", 2, 2},
     {VerbGroup::policies, "Sets a parameter of the whole cluster", R"(region '"north"')"},
     "Setting global runtime parameter \"{0}\" to \"{1}\" ...",
     {.route = "PUT /global-parameters/{0}", .sends = "value:1", .explain = explain_global}},
    {{"clear_global_parameter", "<name>", 1, 1},
     {VerbGroup::policies, "Clears a global runtime parameter", "region"},
     "Clearing global runtime parameter \"{0}\" ...",
     {.route = "DELETE /global-parameters/{0}", .explain = explain_global}},
    {{"list_global_parameters", "[--no-table-headers]"},
     {VerbGroup::policies, "Lists global runtime parameters"},
     "Listing global runtime parameters ...",
     {.route = "GET /global-parameters", .print_list = print_parameters, .columns = "name value"}},
    {{"enable_feature_flag", "<all | feature_flag>", 1, 1, "opt-in"},
     {VerbGroup::other, "Succeeds for a known flag, because all are always enabled", "all"},
     "",
     {.run = run_enable_feature_flag, .check = check_no_empty_word}},
    {{"list_feature_flags", "[<column> ...]", 0, kAnyNumber},
     {VerbGroup::other, "Lists feature flags"},
     "Listing feature flags ...",
     {.route = "GET /feature-flags",
      .columns = "name state stability provided_by desc doc_url",
      .columns_shown = 2}},
    {{"set_log_level", "<log_level>", 1, 1},
     {VerbGroup::node, "Sets the lowest level that this node logs", "debug"},
     "",
     {.route = "PUT /ctl/log/level/{0}", .run = run_set_log_level, .app = App::any}},
    {{"rotate_logs"},
     {VerbGroup::node, "Reopens the log file after a rotation"},
     "Rotating logs for node {node} ...",
     {.route = "POST /ctl/log/rotate", .app = App::any}},
    {{"hash_password", "<cleartext_password>", 0, 1},
     {VerbGroup::access, "Hashes a plaintext password"},
     "",
     {.run_alone = run_hash_password, .check = check_no_empty_word}},
    {{"report"},
     {VerbGroup::basics, "Prints the status and all listings, without secrets"},
     "Reporting server status of node {node} ...",
     {.run = run_report, .check = check_report}},
    {{kMaintenanceVerb},
     {VerbGroup::node,
      "Puts the node in maintenance mode, without clients (`rabbitmq-upgrade drain`)"},
     "Will put node {node} into maintenance mode. The node will no longer serve any client "
     "traffic!",
     {.route = "PUT /ctl/maintenance"}},
    {{"revive"},
     {VerbGroup::node, "Ends the maintenance mode"},
     "Will put node {node} back into regular operating mode. The node will again serve client "
     "traffic and host primary queue replicas.",
     {.route = "DELETE /ctl/maintenance"}},
    {{"post_upgrade"},
     {VerbGroup::other, "Succeeds at once: an upgrade needs no further step"},
     "Executing post upgrade tasks...\nRebalancing queue masters...",
     {.run = finish}},
};

}  // namespace

std::span<const CtlVerb> node_verbs() { return kNodeVerbs; }

}  // namespace lvt::broker
