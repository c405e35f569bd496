// The verbs that report the features which RabbitMQ 4.3 refuses.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

namespace lvt::broker {
namespace {

namespace json = boost::json;

boost::system::result<json::array, ControlFailure> ask_deprecated(VerbContext& context, bool used) {
    auto answer = context.client.ask(
        used ? "list_deprecated_uses" : "list_deprecated_features",
        {},
        context.timeout(kDefaultTimeout));
    if (answer.has_error()) return std::move(answer).error();
    if (json::array* const rows = answer->if_array()) return std::move(*rows);
    return ControlFailure{"the broker's reply is malformed", kExitSoftware};
}

int run_list_deprecated(VerbContext& context) {
    const bool used = context.options.has("used");
    context.banner(
        used ? "Listing deprecated features in use ..." : "Listing deprecated features ...");
    const auto rows = ask_deprecated(context, used);
    if (rows.has_error()) return complain(context, rows.error());
    std::vector<std::string> columns = {"name", "deprecation_phase", "state", "desc"};
    if (used) {
        columns = {
            "name",
            "vhost",
            "user",
            "peer_host",
            "product",
            "connection_name",
            "resource",
            "count"};
    }
    print_rows(context.out, *rows, columns, context.options);
    return 0;
}

int run_check_deprecated(VerbContext& context) {
    context.banner("Checking if any deprecated features are used ...");
    const auto rows = ask_deprecated(context, true);
    if (rows.has_error()) return complain(context, rows.error());
    if (rows->empty()) {
        print_message(
            context.out, "Cluster reported no deprecated features in use", context.options);
        return 0;
    }
    std::string text = "Cluster reported deprecated features in use:";
    for (const json::value& row : *rows) {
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

constexpr std::string_view kUsedOption[] = {"used"};

constexpr Verb kDeprecatedVerbs[] = {
    {.name = "list_deprecated_features",
     .usage = "[--used]",
     .help = "Lists the features that RabbitMQ 4.3 refuses, or the clients that use them",
     .run = run_list_deprecated,
     .options = kUsedOption},
    {.name = "check_if_any_deprecated_features_are_used",
     .help = "Fails if a client has used a feature that RabbitMQ 4.3 refuses",
     .run = run_check_deprecated},
};

}  // namespace

std::span<const Verb> deprecated_verbs() { return kDeprecatedVerbs; }

}  // namespace lvt::broker
