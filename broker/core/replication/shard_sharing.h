// ShardSharing: moves replicas from the nodes with the most shards to a node that joins an existing
// cluster, one shard at a time.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "protocol/base/clock.h"

#include <map>
#include <set>
#include <vector>

namespace lvt::broker {

/// It runs on every node, since any of them may become the cluster's leader.
class ShardSharing {
public:
    using Places = std::map<cluster::NodeId, ShardPlace>;

    /// No shard moves until the same nodes have run for this long, since more may join or leave
    /// soon.
    static constexpr Milliseconds kCalm{10'000};

    /// Must be called periodically, with the cluster's members in ascending order.
    void watch(
        const Places& shards, const std::vector<cluster::NodeId>& nodes, bool all_run,
        Milliseconds now);
    /// Returns the shards that lack a replica because its node was removed from the cluster. Nodes
    /// that have left these shards may rejoin them (see place_shards()).
    const std::set<cluster::NodeId>& understaffed() const { return understaffed_; }
    /// Returns the commands that move one replica to another node. There are none if the shards are
    /// spread evenly, a move is under way, or the same nodes have not run for kCalm.
    std::vector<MetadataCommand> next_move(
        const Places& shards, const std::vector<cluster::NodeId>& nodes, Milliseconds now) const;

private:
    bool is_member(cluster::NodeId node) const;
    bool may_rejoin(const ShardPlace& place) const;

    std::vector<cluster::NodeId> nodes_;
    Milliseconds stable_since_{0};
    std::set<cluster::NodeId> understaffed_;
};

}  // namespace lvt::broker
