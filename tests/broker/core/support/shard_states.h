// The states of shards that the simulation waits for.
#pragma once

#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/sim_cluster.h"

#include <algorithm>
#include <map>

namespace lvt::broker {

/// A copying member lacks the entries between its records and its snapshot. If these gaps overlap,
/// or one member's log ends before the other's begins, only the third member has all messages.
inline bool have_all_messages(const ShardStatus& one, const ShardStatus& other) {
    const auto completes = [](const ShardStatus& older, const ShardStatus& newer) {
        return newer.recorded >= older.snapshot && older.last >= newer.snapshot;
    };
    return !one.is_behind || !other.is_behind || completes(one, other) || completes(other, one);
}

/// Returns whether all nodes know each shard's leader, and its members have recorded its whole log.
inline bool is_at_rest(SimCluster& nodes, std::size_t count) {
    std::map<cluster::NodeId, cluster::LogIndex> ends;
    for (std::size_t node = 0; node < count; ++node) {
        for (const ShardStatus& shard : nodes.node(node).core().shard_status())
            if (ends.emplace(shard.shard, shard.last).first->second != shard.recorded ||
                shard.last != shard.recorded)
                return false;
        for (const auto& [id, place] : nodes.node(node).core().topology().shards()) {
            if (place.server == cluster::NodeId{} ||
                place.server != nodes.node(0).core().topology().shards().at(id).server)
                return false;
            if (place.server != cluster::NodeId(node + 1)) continue;
            const auto changes = [](const ShardPlace::Member& member) {
                return member.part == ShardPart::leaves ||
                       member.votes != (member.part == ShardPart::keeps);
            };
            if (std::ranges::any_of(place.members, changes) ||
                place.leader_lease_until <= nodes.node(node).clock().now().monotonic)
                return false;
        }
    }
    return true;
}

}  // namespace lvt::broker
