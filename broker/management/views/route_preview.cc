#include "broker/management/views/route_preview.h"

#include "broker/core/topology/exchange.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/message_json.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <unordered_set>

namespace lvt::broker {

namespace {

/// More queues than this are only counted.
constexpr std::size_t kRoutedQueuesMax = 500;

boost::json::object route_json(const RoutePreview& route) {
    boost::json::array queues;
    for (const QueueEntry* const queue : route.queues) {
        if (queues.size() == kRoutedQueuesMax) break;
        queues.push_back(json_text(queue->name));
    }
    boost::json::array exchanges;
    for (const Exchange* const exchange : route.exchanges)
        exchanges.push_back(exchange ? json_text(exchange->name()) : boost::json::string());
    return {
        {"routed", !route.queues.empty()},
        {"queue_count", route.queues.size()},
        {"queues", std::move(queues)},
        {"exchanges", std::move(exchanges)}};
}

}  // namespace

RoutePreview preview_route(
    const VirtualHost& vhost, const Exchange* exchange, const Message& message) {
    RoutePreview out;
    out.exchanges.push_back(exchange);
    if (!exchange) {
        if (const QueueEntry* const queue = vhost.find_queue(message.routing_key()))
            out.queues.push_back(queue);
        return out;
    }
    std::unordered_set<const void*> seen{exchange};
    std::vector<Destination> found;
    // The loop also visits the exchanges that it appends.
    for (std::size_t i = 0; i < out.exchanges.size(); ++i) {
        const Exchange& from = *out.exchanges[i];
        found.clear();
        from.match(message, {}, 0, found);
        const auto alternate = found.empty() ? from.alternate() : std::nullopt;
        if (alternate) found.push_back({nullptr, vhost.find_exchange(*alternate)});
        for (const Destination& to : found) {
            if (to.queue && seen.insert(to.queue).second) out.queues.push_back(to.queue);
            if (to.exchange && seen.insert(to.exchange).second)
                out.exchanges.push_back(to.exchange);
        }
    }
    return out;
}

Result<boost::json::object> describe_route(
    const VirtualHost& vhost, const RouteQuestion& question) {
    const bool is_default = question.exchange.empty() || question.exchange == "amq.default";
    const Exchange* const exchange = is_default ? nullptr : vhost.find_exchange(question.exchange);
    if (!is_default && !exchange)
        return Error{
            ErrorKind::not_found,
            fmt::format("no exchange '{}' in vhost '{}'", question.exchange, vhost.name())};
    const std::optional<ShortView> key = ShortView::of(question.routing_key);
    if (!key) return Error{ErrorKind::invalid, "routing_key is too long"};
    LVT_TRY_ASSIGN(const Bytes properties, properties_of(question.properties));
    MessagePool pool;
    const MessagePtr message = MessageBuilder::build(
        pool, {exchange ? ShortView::cut(exchange->name()) : ShortView(), *key, properties}, {});
    return route_json(preview_route(vhost, exchange, *message));
}

}  // namespace lvt::broker
