// Verbs for shovels and federation links. The broker replies with the rows of the HTTP API.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/text.h"

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::string_view kShovelColumns =
    "name pending type state source destination vhost last_changed termination_reason "
    "destination_protocol source_protocol source_queue destination_queue remaining "
    "remaining_unacked forwarded source_exchange source_exchange_key destination_exchange "
    "destination_exchange_key warning node blocked_status last_error";
constexpr std::string_view kFederationColumns =
    "id vhost type exchange queue upstream status uri upstream_exchange upstream_queue "
    "last_changed error forwarded pending consumer_tag local_connection warning node "
    "blocked_status last_error";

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

int print_links(VerbContext& context, json::array& links) {
    const CtlOptions& options = context.options;
    const std::vector<std::string> columns = columns_of(context.verb, options);
    json::array rows;
    for (const json::value& one : links) {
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

ControlReply explain_shovel(VerbContext& context, const ControlFailure& failure) {
    const std::string absent = context.expand("Shovel with the name '{0}' was not found");
    return ControlFailure{failure.status == 404 ? absent : failure.message, kExitUnavailable};
}

/// The route needs the link's virtual host, which the command line does not name.
int run_restart_link(VerbContext& context) {
    const ControlReply links = context.ask("GET /federation-links");
    if (links.has_error()) return complain(context, links.error());
    for (const json::value& link : links->as_array()) {
        if (string_field(link, "id") != context.options.args[0]) continue;
        const std::string vhost = percent_encoded(string_field(link, "vhost"));
        return send_request(
            context, {}, "DELETE /federation-links/vhost/" + vhost + "/{0}/{node}/restart");
    }
    return complain(
        context, {context.expand("Link with the ID '{0}' was not found"), kExitUnavailable});
}

constexpr CtlVerb kLinkVerbs[] = {
    {{"shovel_status", "[<column> ...]", 0, kAnyNumber},
     {VerbGroup::policies, "Lists the shovels of the cluster", "name state"},
     "Listing shovels ...",
     {.route = "GET /shovels",
      .print_list = print_links,
      .columns = kShovelColumns,
      .columns_shown = 16}},
    {{"restart_shovel", "[--vhost <vhost>] <name>", 1, 1},
     {VerbGroup::policies, "Restarts a shovel, or starts a stopped one", "orders"},
     "Restarting dynamic Shovel {0} in virtual host {vhost}",
     {.route = "DELETE /shovels/vhost/{vhost}/{0}/restart", .explain = explain_shovel}},
    {{"delete_shovel", "[--vhost <vhost>] <name>", 1, 1, "force"},
     {VerbGroup::policies, "Deletes a shovel", "orders"},
     "Deleting shovel {0} in vhost {vhost}",
     {.route = "DELETE /parameters/shovel/{vhost}/{0}", .explain = explain_definition}},
    {{"federation_status", "[--only-down] [<column> ...]", 0, kAnyNumber, "only-down"},
     {VerbGroup::policies, "Lists the federation links of the cluster", "--only-down"},
     "Listing federation links ...",
     {.route = "GET /federation-links",
      .print_list = print_links,
      .columns = kFederationColumns,
      .columns_shown = 13}},
    {{"restart_federation_link", "<link_id>", 1, 1},
     {VerbGroup::policies,
      "Restarts a federation link, or starts the links of a stopped upstream",
      "3f2a9c1e"},
     "Restarting federation link {0}",
     {.run = run_restart_link}},
};

}  // namespace

std::span<const CtlVerb> link_verbs() { return kLinkVerbs; }

}  // namespace lvt::broker
