// ShardStatus: the state of this node's replica of a shard, as operators see it.
#pragma once

#include "cluster/raft/group_state.h"
#include "cluster/raft/types.h"
#include "protocol/base/clock.h"

#include <optional>

namespace lvt::broker {

/// This version identifies the meaning of the entries in a shard's log.
inline constexpr unsigned kShardMachineVersion = 1;

struct ShardStatus {
    cluster::NodeId shard;
    cluster::GroupState state = cluster::GroupState::follower;
    /// The replica lacks messages, and copies them from the leader.
    bool is_behind = false;
    cluster::Term term;
    cluster::LogIndex last;
    /// The log is on this node's disk up to this index.
    cluster::LogIndex stored;
    cluster::LogIndex committed;
    /// This node's commits contain the log up to this index.
    cluster::LogIndex applied;
    /// The index is 0 if there is no snapshot.
    cluster::LogIndex snapshot;
    /// The last measured entry took this long from its proposal to its commit by Raft. It is empty
    /// if this node has proposed none.
    std::optional<Milliseconds> commit_time;
    /// The log takes this much memory.
    std::size_t log_bytes = 0;
    /// The records of the shard's queues contain the log up to this index.
    cluster::LogIndex recorded;
    /// The leader's log contradicts the replica, which waits to be replaced.
    bool has_diverged = false;
};

}  // namespace lvt::broker
