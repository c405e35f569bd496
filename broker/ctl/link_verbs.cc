// Verbs for shovels and federation links. The broker replies with the rows of the HTTP API.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::string_view kShovelColumns[] = {
    "name",
    "pending",
    "type",
    "state",
    "source",
    "destination",
    "vhost",
    "last_changed",
    "termination_reason",
    "destination_protocol",
    "source_protocol",
    "source_queue",
    "destination_queue",
    "remaining",
    "remaining_unacked",
    "forwarded",
    "source_exchange",
    "source_exchange_key",
    "destination_exchange",
    "destination_exchange_key",
    "node",
    "blocked_status",
    "last_error"};
constexpr std::string_view kFederationColumns[] = {
    "id",
    "vhost",
    "type",
    "exchange",
    "queue",
    "upstream",
    "status",
    "uri",
    "upstream_exchange",
    "upstream_queue",
    "last_changed",
    "error",
    "forwarded",
    "pending",
    "consumer_tag",
    "local_connection",
    "warning",
    "node",
    "blocked_status",
    "last_error"};
constexpr std::string_view kFederationOptions[] = {"only-down"};

/// Returns the field of the HTTP API that a column shows.
std::string link_field(const std::string& column) {
    if (column == "last_changed") return "timestamp";
    if (column == "termination_reason") return "reason";
    for (const auto& [word, prefix] : {std::pair("source", "src"), {"destination", "dest"}}) {
        if (!column.starts_with(word)) continue;
        const std::string rest = column.substr(std::string_view(word).size());
        return prefix + (rest.empty() ? "_uri" : rest);
    }
    return column;
}

int run_link_status(VerbContext& context) {
    const CtlOptions& options = context.options;
    const bool shovels = options.verb == "shovel_status";
    context.banner(shovels ? "Listing shovels ..." : "Listing federation links ...");
    const auto answer = context.client.ask(options.verb, {}, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    if (!answer->is_array())
        return complain(context, {"the broker's answer is not understood", kExitSoftware});
    const std::vector<std::string> columns = columns_of(*find_verb(options.verb), options);
    json::array rows;
    for (const json::value& one : answer->get_array()) {
        const json::object& link = one.as_object();
        if (options.has("only-down") && link.at("status") == "running" && !link.contains("error"))
            continue;
        json::object row;
        for (const std::string& column : columns) {
            const json::value* const value = link.if_contains(link_field(column));
            row[column] = value ? *value : json::value("");
        }
        rows.push_back(std::move(row));
    }
    print_rows(context.out, rows, columns, options);
    return 0;
}

int run_link_restart(VerbContext& context) {
    const CtlOptions& options = context.options;
    const std::string& name = options.args.front();
    context.banner(
        options.verb == "restart_shovel"
            ? fmt::format("Restarting dynamic Shovel {} in virtual host {}", name, options.vhost)
            : fmt::format("Restarting federation link {}", name));
    const auto answer = context.client.ask(
        options.verb, {{"vhost", options.vhost}, {"name", name}}, context.timeout(kDefaultTimeout));
    return answer.has_error() ? complain(context, answer.error()) : finish(context);
}

int run_delete_shovel(VerbContext& context) {
    const CtlOptions& options = context.options;
    const std::string& name = options.args.front();
    context.banner(fmt::format("Deleting shovel {} in vhost {}", name, options.vhost));
    const auto answer = context.client.ask(
        "clear_parameter",
        {{"vhost", options.vhost}, {"args", json::array{"shovel", name}}},
        context.timeout(kDefaultTimeout));
    return answer.has_error() ? complain(context, answer.error()) : finish(context);
}

constexpr Verb kLinkVerbs[] = {
    {.name = "shovel_status",
     .usage = "[<column> ...]",
     .help = "Lists the shovels of the cluster",
     .args_max = kAnyNumber,
     .run = run_link_status,
     .columns = kShovelColumns,
     .columns_shown = 16},
    {.name = "restart_shovel",
     .usage = "[--vhost <vhost>] <name>",
     .help = "Restarts a shovel, or starts a stopped one",
     .args_min = 1,
     .args_max = 1,
     .run = run_link_restart},
    {.name = "delete_shovel",
     .usage = "[--vhost <vhost>] <name>",
     .help = "Deletes a shovel",
     .args_min = 1,
     .args_max = 1,
     .run = run_delete_shovel},
    {.name = "federation_status",
     .usage = "[--only-down] [<column> ...]",
     .help = "Lists the federation links of the cluster",
     .args_max = kAnyNumber,
     .run = run_link_status,
     .columns = kFederationColumns,
     .columns_shown = 13,
     .options = kFederationOptions},
    {.name = "restart_federation_link",
     .usage = "<link_id>",
     .help = "Restarts a federation link, or starts the links of a stopped upstream",
     .args_min = 1,
     .args_max = 1,
     .run = run_link_restart},
};

}  // namespace

std::span<const Verb> link_verbs() { return kLinkVerbs; }

}  // namespace lvt::broker
