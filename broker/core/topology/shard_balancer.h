// Spreads new queues over all shards: one by one for RabbitMQ's queue leader locator "balanced",
// and by default a virtual host at a time, because a message moves in one commit only within a
// shard.
#pragma once

#include "broker/core/topology/topology.h"

#include <functional>
#include <map>

namespace lvt::broker {

/// Returns the locator that the queue's argument or policy names, or else `configured`.
LeaderLocator locator_of(const Topology& topology, const PutQueue& queue, LeaderLocator configured);

class ShardBalancer {
public:
    using IsAvailable = std::function<bool(cluster::NodeId, const ShardPlace&)>;

    /// Returns the available shard with the fewest queues. Requires that the topology has shards.
    cluster::NodeId choose(const Topology& topology, const IsAvailable& is_available);
    /// Returns the available shard that has most queues of the virtual host, or else the emptiest.
    cluster::NodeId choose_for(
        const Topology& topology, const Bytes& vhost, const IsAvailable& is_available);

private:
    void forget_old_plans(const Topology& topology);

    /// This counts, by shard, the queues that were placed since the topology last changed. An
    /// import places all its queues before the first one exists.
    std::map<cluster::NodeId, std::size_t> planned_;
    std::map<Bytes, cluster::NodeId> planned_by_vhost_;
    std::uint64_t epoch_ = 0;
};

}  // namespace lvt::broker
