#include "broker/core/topology/virtual_host.h"

#include "broker/core/message/delay.h"
#include "broker/core/message/message_copy.h"

#include <algorithm>

namespace lvt::broker {

Exchange* VirtualHost::find_exchange(ByteView name) const {
    const auto found = exchanges_.find(name);
    return found == exchanges_.end() ? nullptr : found->second.get();
}

QueueEntry* VirtualHost::find_queue(ByteView name) const {
    const auto found = queues_.find(name);
    return found == queues_.end() ? nullptr : found->second.get();
}

void VirtualHost::route(
    Exchange* exchange, const Message& message, Route& out, std::span<const Bytes> more_keys) {
    out.clear();
    out.cacheable = true;
    out.passed = 1;
    out.stats = exchange ? &exchange->stats : &default_exchange_stats;
    ++route_mark_;
    const auto add = [&](QueueEntry* queue) {
        if (!queue || queue->route_mark == route_mark_) return;
        queue->route_mark = route_mark_;
        out.add(*queue);
    };
    if (!exchange) {
        add(find_queue(message.routing_key()));
        for (const Bytes& key : more_keys) add(find_queue(key));
        return;
    }
    destinations_.clear();
    // A repeated key would add all its bindings again, and each exchange would search the headers.
    std::vector<Bytes> distinct;
    if (more_keys.size() > 1) more_keys = distinct = without_repeats(more_keys);
    std::optional<bool> is_delayed;
    const auto visit = [&](const Exchange& from) {
        if (!from.routes_by_key()) out.cacheable = false;
        if (from.delay_queue()) {
            if (!is_delayed) is_delayed = delay_of(message) > 0;
            if (*is_delayed) return add(from.delay_queue());
        }
        const std::size_t before = destinations_.size();
        out.passed += from.match(message, more_keys, route_mark_, destinations_);
        if (from.arguments.empty() && from.policy.empty()) return;
        const auto alternate = from.alternate();
        if (destinations_.size() != before) {
            out.has_alternate |= alternate.has_value();
            return;
        }
        Exchange* const next = alternate ? find_exchange(*alternate) : nullptr;
        if (next) destinations_.push_back({nullptr, next});
    };
    exchange->route_mark = route_mark_;
    visit(*exchange);
    // Exchanges that are found append their own destinations behind; the mark ends cycles.
    for (std::size_t i = 0; i < destinations_.size(); ++i) {
        const Destination at = destinations_[i];
        if (at.queue) {
            add(at.queue);
        } else if (at.exchange->route_mark != route_mark_) {
            at.exchange->route_mark = route_mark_;
            visit(*at.exchange);
        }
    }
}

}  // namespace lvt::broker
