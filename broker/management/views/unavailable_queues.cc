#include "broker/management/views/unavailable_queues.h"

#include "broker/core/topology/virtual_host.h"

namespace lvt::broker {

UnavailableQueues::UnavailableQueues(
    const Topology& topology, cluster::NodeId self, const std::vector<MemberSaid>& replies)
    : places_(self, replies) {
    for (const MemberSaid& reply : replies)
        if (!reply.told) all_members_replied_ = false;
    for (const auto& [id, shard] : topology.shards())
        if (shard.queues > 0 && shard.server == cluster::NodeId{}) all_shards_have_leaders_ = false;
}

std::uint64_t UnavailableQueues::count_in(const VirtualHost& vhost) const {
    if (all_members_replied_ && all_shards_have_leaders_) return 0;
    std::uint64_t count = 0;
    for (const auto& [name, queue] : vhost.queues())
        if (places_.of(*queue) == QueuePlaces::Place::down) ++count;
    return count;
}

}  // namespace lvt::broker
