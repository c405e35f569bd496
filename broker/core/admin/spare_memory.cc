#include "broker/core/admin/spare_memory.h"

#include "broker/core/context/sessions.h"
#include "broker/core/topology/topology.h"

namespace lvt::broker {

namespace {

void release_spare_memory(ChannelState& channel) {
    channel.route_cache.clear();
    channel.gets.shrink_to_fit();
    for (const auto& consumer : channel.consumers)
        if (consumer) consumer->unacked.shrink_to_fit();
}

}  // namespace

void release_spare_memory(const Topology& topology, Sessions& sessions) {
    topology.for_each_queue([](Queue& queue) { queue.order.shrink_to_fit(); });
    for (const auto& [vhost_name, vhost] : topology.vhosts()) {
        for (const auto& [name, exchange] : vhost->exchanges()) exchange->clear_cache();
    }
    for (const auto& lane : sessions.all()) {
        for (const auto& session : lane) {
            if (!session) continue;
            for (const auto& [id, channel] : session->channels) release_spare_memory(*channel);
        }
    }
}

}  // namespace lvt::broker
