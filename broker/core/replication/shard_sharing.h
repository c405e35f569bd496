// ShardSharing: a node that joins a standing cluster takes shards off the nodes that keep most, one shard at a time.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "protocol/base/clock.h"

#include <map>
#include <set>
#include <vector>

namespace lvt::broker {

/// Every node watches, since any of them may come to lead the cluster.
class ShardSharing {
public:
    using Places = std::map<cluster::NodeId, ShardPlace>;

    /// Nothing moves until the same nodes have run for so long: more of them may be about to come or go.
    static constexpr Milliseconds kCalm{10'000};

    /// Once in a while, with the members of the cluster in ascending order.
    void watch(
        const Places& shards, const std::vector<cluster::NodeId>& nodes, bool all_run,
        Milliseconds now);
    /// Shards that lack a node because it was removed from the cluster. Nodes that have left them may come back (place_shards()).
    const std::set<cluster::NodeId>& bereaved() const { return bereaved_; }
    /// One node gives one shard to another. Nothing: shards are spread evenly, a move is under way, or the cluster is not calm.
    std::vector<MetadataCommand> next_move(
        const Places& shards, const std::vector<cluster::NodeId>& nodes, Milliseconds now) const;

private:
    bool is_member(cluster::NodeId node) const;
    bool may_take_back(const ShardPlace& place) const;

    std::vector<cluster::NodeId> nodes_;
    Milliseconds calm_since_{0};
    std::set<cluster::NodeId> bereaved_;
};

}  // namespace lvt::broker
