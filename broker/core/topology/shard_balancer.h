// Implements RabbitMQ's queue leader locator: "balanced" spreads new queues over all shards.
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

private:
    /// This counts, by shard, the queues that were placed since the topology last changed. An
    /// import places all its queues before the first one exists.
    std::map<cluster::NodeId, std::size_t> planned_;
    std::uint64_t epoch_ = 0;
};

}  // namespace lvt::broker
