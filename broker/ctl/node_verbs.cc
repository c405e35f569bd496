// Verbs about runtime parameters, feature flags, the log, upgrades, and a report of everything.
#include "broker/auth/password_hash.h"
#include "broker/client/uri_secrets.h"
#include "broker/core/topology/vhost_parameter.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/random.h"

#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <iostream>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::size_t kSaltBytes = 4;
constexpr std::string_view kLogLevels[] = {"debug", "info", "warning", "error", "critical", "none"};

/// Sends the verb and its arguments to the broker unchanged.
boost::system::result<json::value, ControlFailure> ask_as_given(VerbContext& context) {
    json::array args;
    for (const std::string& word : context.options.args) args.push_back(json::value(word));
    return context.client.ask(
        context.options.verb,
        {{"vhost", context.options.vhost}, {"args", std::move(args)}},
        context.timeout(kDefaultTimeout));
}

/// Returns a parameter's JSON as it was typed, unless it has a password. JSON may escape any
/// character, so the passwords are searched in its canonical form.
std::string shown_value(const std::string& typed) {
    boost::system::error_code error;
    const json::value value = json::parse(typed, error);
    const std::string canonical = error ? typed : json::serialize(value);
    const std::string hidden = hide_passwords(canonical);
    return hidden == canonical ? typed : hidden;
}

std::string parameter_banner(const CtlOptions& options) {
    const std::string& verb = options.verb;
    const std::vector<std::string>& args = options.args;
    if (verb == "set_cluster_name") return fmt::format("Setting cluster name to {} ...", args[0]);
    if (verb == "set_global_parameter")
        return fmt::format(
            "Setting global runtime parameter \"{}\" to \"{}\" ...", args[0], args[1]);
    if (verb == "clear_global_parameter")
        return fmt::format("Clearing global runtime parameter \"{}\" ...", args[0]);
    if (verb == "set_parameter")
        return fmt::format(
            "Setting runtime parameter \"{}\" for component \"{}\" to \"{}\" in vhost \"{}\" ...",
            args[1],
            args[0],
            shown_value(args[2]),
            options.vhost);
    return fmt::format(
        "Clearing runtime parameter \"{}\" for component \"{}\" on vhost \"{}\" ...",
        args[1],
        args[0],
        options.vhost);
}

int run_parameter_change(VerbContext& context) {
    context.banner(parameter_banner(context.options));
    const auto answer = ask_as_given(context);
    if (answer.has_error()) return complain(context, answer.error());
    if (answer->is_array())
        for (const json::value& warning : answer->get_array())
            context.err << "Warning: " << cell_text(warning) << '\n';
    return finish(context);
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

int run_parameter_list(VerbContext& context) {
    const std::string& verb = context.options.verb;
    if (verb == "list_feature_flags")
        context.banner("Listing feature flags ...");
    else if (verb == "list_global_parameters")
        context.banner("Listing global runtime parameters ...");
    else
        context.banner(
            fmt::format("Listing runtime parameters for vhost \"{}\" ...", context.options.vhost));
    auto answer = ask_as_given(context);
    if (answer.has_error()) return complain(context, answer.error());
    json::array* const rows = answer->if_array();
    if (!rows) return complain(context, {"the broker's reply is malformed", kExitSoftware});
    if (context.is_report) hide_secrets(*rows);
    print_rows(context.out, *rows, columns_of(*find_verb(verb), context.options), context.options);
    return 0;
}

/// All flags are always enabled, so only an unknown one fails.
int run_enable_feature_flag(VerbContext& context) {
    const std::string& flag = context.options.args.front();
    if (flag == "all") {
        context.banner("Enabling all feature flags ...");
        return finish(context);
    }
    context.banner(fmt::format("Enabling feature flag \"{}\" ...", flag));
    const auto answer =
        context.client.ask("list_feature_flags", {}, context.timeout(kDefaultTimeout));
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
    const auto answer = ask_as_given(context);
    return answer.has_error() ? complain(context, answer.error()) : finish(context);
}

int run_rotate_logs(VerbContext& context) {
    context.banner(fmt::format("Rotating logs for node {} ...", context.node));
    const auto answer = ask_as_given(context);
    return answer.has_error() ? complain(context, answer.error()) : finish(context);
}

int run_hash_password(const CtlOptions& options, std::ostream& out, std::ostream&) {
    std::string password;
    if (options.args.empty()) {
        if (!options.no_banner()) out << "Password: " << std::endl;
        std::getline(std::cin, password);
    } else {
        password = options.args.front();
    }
    if (!options.no_banner()) out << "Will hash the provided password ...\n";
    SystemRandom random;
    print_message(out, hash_password(password, random.bytes(kSaltBytes)), options);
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
    const Verb& verb = *find_verb(name);
    CtlOptions options = context.options;
    options.verb = name;
    options.vhost = vhost;
    options.args.assign(verb.columns.begin(), verb.columns.end());
    VerbContext part{
        options, context.client, context.node, context.status, context.out, context.err};
    part.is_report = true;
    context.out << '\n';
    // A verb that fails prints its error, and the report continues.
    verb.run(part);
}

int run_report(VerbContext& context) {
    context.banner(fmt::format("Reporting server status of node {} ...", context.node));
    for (const char* const name :
         {"status", "cluster_status", "environment", "list_connections", "list_channels"})
        report_one(context, name, context.options.vhost);
    const auto vhosts = context.client.ask("list_vhosts", {}, context.timeout(kDefaultTimeout));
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

int run_maintenance(VerbContext& context) {
    const bool enter = context.options.verb == kMaintenanceVerb;
    context.banner(
        enter ? fmt::format(
                    "Will put node {} into maintenance mode. The node will no longer serve any "
                    "client traffic!",
                    context.node)
              : fmt::format(
                    "Will put node {} back into regular operating mode. The node will again serve "
                    "client traffic and host primary queue replicas.",
                    context.node));
    const auto answer = ask_as_given(context);
    return answer.has_error() ? complain(context, answer.error()) : finish(context);
}

/// The broker needs no step after an upgrade, so this only prints RabbitMQ's banner.
int run_upgrade_step(VerbContext& context) {
    context.banner("Executing post upgrade tasks...\nRebalancing queue masters...");
    return finish(context);
}

constexpr std::string_view kFlagOptions[] = {"opt-in"};
constexpr std::string_view kFlagColumns[] = {
    "name", "state", "stability", "provided_by", "desc", "doc_url"};
constexpr std::string_view kGlobalParameterColumns[] = {"name", "value"};
constexpr std::string_view kParameterColumns[] = {"component", "name", "value"};

constexpr Verb kNodeVerbs[] = {
    {"set_cluster_name", "<name>", "Sets the cluster name", 1, 1, run_parameter_change},
    {"set_parameter",
     "[--vhost <vhost>] <component_name> <name> <value>",
     "Sets a runtime parameter.",
     3,
     3,
     run_parameter_change},
    {"clear_parameter",
     "[--vhost <vhost>] <component_name> <name>",
     "Clears a runtime parameter.",
     2,
     2,
     run_parameter_change},
    {.name = "list_parameters",
     .usage = "[--vhost <vhost>] [--no-table-headers]",
     .help = "Lists runtime parameters for a virtual host",
     .run = run_parameter_list,
     .columns = kParameterColumns,
     .columns_shown = 3},
    {"set_global_parameter",
     "<name> <value>",
     "Sets a runtime parameter.",
     2,
     2,
     run_parameter_change},
    {"clear_global_parameter",
     "<name>",
     "Clears a global runtime parameter",
     1,
     1,
     run_parameter_change},
    {.name = "list_global_parameters",
     .usage = "[--no-table-headers]",
     .help = "Lists global runtime parameters",
     .run = run_parameter_list,
     .columns = kGlobalParameterColumns,
     .columns_shown = 2},
    {.name = "enable_feature_flag",
     .usage = "<all | feature_flag>",
     .help = "Enables a feature flag or all supported feature flags on the target node",
     .args_min = 1,
     .args_max = 1,
     .run = run_enable_feature_flag,
     .options = kFlagOptions,
     .check = check_no_empty_word},
    {.name = "list_feature_flags",
     .usage = "[<column> ...]",
     .help = "Lists feature flags",
     .args_max = kAnyNumber,
     .run = run_parameter_list,
     .columns = kFlagColumns,
     .columns_shown = 2},
    {.name = "set_log_level",
     .usage = "<log_level>",
     .help = "Sets log level in the running node",
     .args_min = 1,
     .args_max = 1,
     .run = run_set_log_level,
     .without_app = true},
    {.name = "rotate_logs",
     .help = "Reopens the log file after a rotation",
     .run = run_rotate_logs,
     .without_app = true},
    {.name = "hash_password",
     .usage = "<cleartext_password>",
     .help = "Hashes a plaintext password",
     .args_max = 1,
     .check = check_no_empty_word,
     .run_alone = run_hash_password},
    {.name = "report",
     .help = "Generate a server status report containing a concatenation of all server status "
             "information for support purposes",
     .run = run_report,
     .check = check_report},
    {.name = kMaintenanceVerb,
     .help = "Puts the node in maintenance mode, without clients (`rabbitmq-upgrade drain`)",
     .run = run_maintenance},
    {.name = "revive",
     .help = "Puts the node out of maintenance and into regular operating mode",
     .run = run_maintenance},
    {.name = "post_upgrade", .help = "Runs post-upgrade tasks", .run = run_upgrade_step},
};

}  // namespace

std::span<const Verb> node_verbs() { return kNodeVerbs; }

}  // namespace lvt::broker
