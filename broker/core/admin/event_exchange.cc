#include "broker/core/admin/event_exchange.h"

#include "broker/core/delivery/dead_letters.h"
#include "protocol/amqp/properties.h"

#include <chrono>

namespace lvt::broker {

void EventExchange::on_alarm(AlarmState before, AlarmState now) {
    if (!core_.events.is_wanted()) return;
    const auto compare = [this](ByteView source, bool was_on, bool is_on) {
        if (was_on != is_on)
            core_.events.add(is_on ? "alarm.set" : "alarm.cleared").add_string("source", source);
    };
    compare("memory", before.memory, now.memory);
    compare("disk", before.disk, now.disk);
}

void EventExchange::publish() {
    std::deque<EventLog::Event>& events = core_.events.events();
    VirtualHost* const vhost = core_.topology.event_vhost();
    // Nothing may be stored after the record of a clean stop.
    if (!vhost || core_.stopping) return events.clear();
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(core_.now.wall);
    for (; !events.empty() && !core_.work.is_over(); events.pop_front()) {
        EventLog::Event& event = events.front();
        event.headers.add_long("timestamp_in_ms", core_.now.wall.count());
        if (!core_.options.node_name.empty())
            event.headers.add_string("node", core_.options.node_name);
        const Bytes properties = amqp::PropertiesBuilder()
                                     .set_headers(event.headers)
                                     .set_delivery_mode(amqp::kPersistent)
                                     .set_timestamp(static_cast<std::uint64_t>(seconds.count()))
                                     .build();
        const MessageParts parts{kEventExchange, event.key, properties, 0, 0, true};
        const MessagePtr message = MessageBuilder::build(core_.pool, parts, {});
        Route route;
        vhost->route(vhost->find_exchange(kEventExchange), *message, route);
        core_.work.add_route(route.passed);
        dead_letters_.publish(route, message);
    }
}

}  // namespace lvt::broker
