// Changes the members of a shard's Raft group, one step at a time, until they match its ShardPlace.
#pragma once

#include "broker/core/api/shard_place.h"
#include "cluster/raft/raft_group.h"
#include "protocol/base/log_sink.h"

namespace lvt::broker {

struct ShardStep {
    /// If not 0, this node has been removed from the group permanently.
    cluster::NodeId left;
    /// The leader is to leave, so it must transfer its leadership first.
    bool hands_over = false;
};

/// Takes the next step. The leader calls it periodically.
ShardStep step_towards(
    const ShardPlace& place, cluster::NodeId self, cluster::RaftGroup& group, std::uint64_t now_ms);

/// Logs a warning for each follower that the leader has found to be rolled back.
void log_rolled_back(LogSink& log, cluster::NodeId shard, const cluster::GroupOutput& output);

}  // namespace lvt::broker
