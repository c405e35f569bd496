// Decodes the facts that the other members have last reported.
#pragma once

#include "broker/management/api/node_facts.h"
#include "cluster/raft/types.h"

#include <algorithm>
#include <optional>
#include <vector>

namespace lvt::broker {

struct ClusterStatus;

struct PeerFacts {
    cluster::NodeId id;
    bool running = false;
    bool voter = false;
    /// It is empty if the member has not reported since this node started.
    std::optional<ToldFacts> facts;

    /// Returns true if the member's trouble, if it reports any, does not affect this shard.
    bool is_intact_in(cluster::NodeId shard) const {
        return !facts || (!facts->is_damaged && !facts->is_copying) ||
               std::ranges::count(facts->complete_shards, shard.value()) > 0;
    }
};

[[nodiscard]] std::vector<PeerFacts> peer_facts(const ClusterStatus& cluster);

}  // namespace lvt::broker
