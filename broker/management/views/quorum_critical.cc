#include "broker/management/views/quorum_critical.h"

#include "broker/core/topology/virtual_host.h"
#include "broker/management/json/json_values.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>

namespace lvt::broker {

boost::json::object describe_queue(const QueueEntry& queue) {
    const Bytes& vhost = queue.vhost->name();
    const bool delays = queue.delays_for != nullptr;
    const std::string_view type = queue_type_name(queue.settings.type);
    return {
        {"name", json_text(queue.name)},
        {"readable_name",
         json_text(
             fmt::format(
                 "{} '{}' in vhost '{}'", delays ? "exchange" : "queue", queue.name, vhost))},
        {"type", delays ? kDelayedMessageType : type},
        {"virtual_host", json_text(vhost)}};
}

boost::json::array leaderless_queues(
    const Topology& topology, std::optional<ByteView> vhost, const QueueChoice& choice) {
    boost::json::array out;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (queue.server != cluster::NodeId{} || (vhost && queue.vhost->name() != *vhost)) return;
        if (choice.has(queue)) out.push_back(describe_queue(queue));
    });
    return out;
}

bool reaches_no_queue_leader(const Topology& topology) {
    bool has_queues = false;
    for (const auto& [id, place] : topology.shards()) {
        if (place.queues == 0) continue;
        if (place.server != cluster::NodeId{}) return false;
        has_queues = true;
    }
    return has_queues;
}

boost::json::array replica_summary(const Topology& topology) {
    std::map<std::tuple<bool, std::size_t, std::size_t>, std::size_t> counts;
    for (const auto& [id, place] : topology.shards()) {
        if (place.queues == 0) continue;
        // Only a member of the shard knows whether a new replica has finished its copy.
        const bool knows_voters = place.has(topology.node());
        std::size_t online = 0;
        for (const ShardPlace::Member& member : place.members) {
            if (member.part == ShardPart::left || (knows_voters && !member.votes)) continue;
            if (member.online || member.id == topology.node()) ++online;
        }
        const bool has_leader = place.server != cluster::NodeId{};
        counts[{has_leader, online, std::max(online, place.staying_replicas())}] += place.queues;
    }
    boost::json::array out;
    for (const auto& [state, queues] : counts)
        out.push_back(
            boost::json::object{
                {"queues", queues},
                {"has_leader", std::get<0>(state)},
                {"online", std::get<1>(state)},
                {"replicas", std::get<2>(state)}});
    return out;
}

}  // namespace lvt::broker
