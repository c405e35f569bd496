// `leveret ctl route` shows where a message would go, without publishing it.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <boost/json/parse.hpp>
#include <fmt/format.h>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// Parses the argument after the routing key. Returns nothing if it is not a JSON object.
std::optional<json::object> headers_of(const CtlOptions& options) {
    if (options.args.size() < 3) return json::object{};
    boost::system::error_code error;
    json::value value = json::parse(options.args[2], error);
    if (error || !value.is_object()) return std::nullopt;
    return std::move(value.get_object());
}

std::optional<ArgumentFault> check_headers(const CtlOptions& options) {
    if (headers_of(options)) return std::nullopt;
    return ArgumentFault{"Bad argument. The headers must be a JSON object.", kExitData};
}

int run_route(VerbContext& context) {
    return send_request(
        context, {{"properties", json::object{{"headers", *headers_of(context.options)}}}});
}

ControlReply explain_route(VerbContext& context, const ControlFailure& failure) {
    if (failure.status != 404) return failure;
    const ControlFailure absent{
        context.expand("no exchange '{0}' in vhost '{vhost}'"), kExitUnavailable};
    return fault_of_vhost(context).value_or(absent);
}

int print_route(VerbContext& context, json::value& reply) {
    const json::object* const route = reply.if_object();
    const json::value* const queues = route ? route->if_contains("queues") : nullptr;
    if (!queues || !queues->is_array() || !route->contains("queue_count"))
        return complain(context, {"the broker's reply is malformed", kExitSoftware});
    json::array rows;
    for (const json::value& queue : queues->get_array())
        rows.push_back(json::object{{"queue", queue}});
    context.print_table(rows, "queue");
    const std::string count = cell_text(route->at("queue_count"));
    if (rows.empty())
        context.banner("To no queue: it would be lost.");
    else if (count != std::to_string(rows.size()))
        context.banner(fmt::format("These are the first {} of {} queues.", rows.size(), count));
    return 0;
}

constexpr CtlVerb kRouteVerbs[] = {
    {{"route", "[--vhost <vhost>] <exchange> <routing_key> [<headers>]", 2, 3},
     {VerbGroup::queues,
      "Shows which queues a message would be routed to, without publishing it",
      "shop order.paid"},
     "Checking where exchange '{0}' in vhost '{vhost}' sends a message with routing key '{1}' ...",
     {.route = "POST /exchanges/{vhost}/{0}/route",
      .sends = "routing_key=1",
      .print = print_route,
      .run = run_route,
      .check = check_headers,
      .explain = explain_route}},
};

}  // namespace

std::span<const CtlVerb> route_verbs() { return kRouteVerbs; }

}  // namespace lvt::broker
