#include "broker/management/views/quorum_critical.h"

#include "broker/core/topology/virtual_host.h"
#include "broker/management/json/json_values.h"

#include <boost/json/object.hpp>
#include <fmt/format.h>

namespace lvt::broker {

boost::json::array quorum_critical_queues(const Topology& topology) {
    boost::json::array out;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (!queue.shard || !queue.shard->needs(topology.node())) return;
        const Bytes& vhost = queue.vhost->name();
        out.push_back(boost::json::object{
            {"name", json_text(queue.name)},
            {"readable_name",
             json_text(fmt::format("queue '{}' in vhost '{}'", queue.name, vhost))},
            {"type", queue.settings.type == QueueType::quorum ? "quorum" : "classic"},
            {"virtual_host", json_text(vhost)}});
    });
    return out;
}

}  // namespace lvt::broker
