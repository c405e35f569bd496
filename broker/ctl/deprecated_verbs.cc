// The verbs that report the features which RabbitMQ 4.3 refuses.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// Returns one row for each client of each feature.
json::array uses_of(const json::array& features) {
    json::array uses;
    for (const json::value& feature : features) {
        for (json::value use : feature.at("clients").as_array()) {
            use.as_object()["name"] = feature.at("name");
            uses.push_back(std::move(use));
        }
    }
    return uses;
}

int run_list_deprecated(VerbContext& context) {
    const bool used = context.options.has("used");
    context.banner(
        used ? "Listing deprecated features in use ..." : "Listing deprecated features ...");
    if (!used) return send_request(context);
    const auto uses = context.ask("GET /deprecated-features/used");
    if (uses.has_error()) return complain(context, uses.error());
    return context.print_table(
        uses_of(uses->as_array()),
        "name vhost user peer_host product connection_name resource count");
}

int print_deprecated_check(VerbContext& context, json::array& rows) {
    if (rows.empty()) return context.print("Cluster reported no deprecated features in use");
    std::string text = "Cluster reported deprecated features in use:";
    for (const json::value& row : uses_of(rows)) {
        const json::object& use = row.as_object();
        text += fmt::format(
            "\n{}: user '{}' at {} in vhost '{}'",
            shown_text(use.at("name")),
            shown_text(use.at("user")),
            shown_text(use.at("peer_host")),
            shown_text(use.at("vhost")));
    }
    return complain(context, {text, kExitUnavailable});
}

constexpr CtlVerb kDeprecatedVerbs[] = {
    {{"list_deprecated_features", "[--used]", 0, 0, "used"},
     {VerbGroup::clients,
      "Lists the features that RabbitMQ 4.3 refuses, or the clients that use them",
      "--used"},
     "",
     {.route = "GET /deprecated-features",
      .table = "name deprecation_phase state desc",
      .run = run_list_deprecated}},
    {{"check_if_any_deprecated_features_are_used"},
     {VerbGroup::checks, "Fails if a client has used a feature that RabbitMQ 4.3 refuses"},
     "Checking if any deprecated features are used ...",
     {.route = "GET /deprecated-features/used", .print_list = print_deprecated_check}},
};

}  // namespace

std::span<const CtlVerb> deprecated_verbs() { return kDeprecatedVerbs; }

}  // namespace lvt::broker
