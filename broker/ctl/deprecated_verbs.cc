// The verbs that report the features which RabbitMQ 4.3 refuses.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

namespace json = boost::json;

int run_list_deprecated(VerbContext& context) {
    const bool used = context.options.has("used");
    context.banner(
        used ? "Listing deprecated features in use ..." : "Listing deprecated features ...");
    if (!used) return send_request(context);
    const auto uses = context.ask("list_deprecated_uses");
    if (uses.has_error()) return complain(context, uses.error());
    return context.print_table(
        uses->as_array(), "name vhost user peer_host product connection_name resource count");
}

int print_deprecated_check(VerbContext& context, json::array& rows) {
    if (rows.empty()) return context.print("Cluster reported no deprecated features in use");
    std::string text = "Cluster reported deprecated features in use:";
    for (const json::value& row : rows) {
        const json::object& use = row.as_object();
        text += fmt::format(
            "\n{}: user '{}' at {} in vhost '{}'",
            cell_text(use.at("name")),
            cell_text(use.at("user")),
            cell_text(use.at("peer_host")),
            cell_text(use.at("vhost")));
    }
    return complain(context, {text, kExitUnavailable});
}

constexpr CtlVerb kDeprecatedVerbs[] = {
    {{"list_deprecated_features", "[--used]", 0, 0, "used"},
     {VerbGroup::clients,
      "Lists the features that RabbitMQ 4.3 refuses, or the clients that use them",
      "--used"},
     "",
     {.table = "name deprecation_phase state desc", .run = run_list_deprecated}},
    {{"check_if_any_deprecated_features_are_used"},
     {VerbGroup::checks, "Fails if a client has used a feature that RabbitMQ 4.3 refuses"},
     "Checking if any deprecated features are used ...",
     {.request = "list_deprecated_uses", .print_list = print_deprecated_check}},
};

}  // namespace

std::span<const CtlVerb> deprecated_verbs() { return kDeprecatedVerbs; }

}  // namespace lvt::broker
