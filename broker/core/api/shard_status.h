// ShardStatus: what a node's part of a shard's group says of itself, for operators.
#pragma once

#include "cluster/raft/raft_group.h"
#include "protocol/base/clock.h"

#include <optional>

namespace lvt::broker {

/// Of what the entries of a shard's log mean to its members.
inline constexpr unsigned kShardMachineVersion = 1;

struct ShardStatus {
    cluster::NodeId shard;
    cluster::GroupState state = cluster::GroupState::follower;
    /// It lacks messages, and copies them from the node that serves.
    bool is_behind = false;
    cluster::Term term;
    cluster::LogIndex last;
    /// Up to here its log is on this node's disk.
    cluster::LogIndex stored;
    cluster::LogIndex committed;
    /// Up to here it is in this node's commits.
    cluster::LogIndex applied;
    /// 0: there is no snapshot.
    cluster::LogIndex snapshot;
    /// From an entry's making to its agreement, the last one that was measured. Nothing: this node made none.
    std::optional<Milliseconds> commit_time;
    /// Of the log in memory.
    std::size_t log_bytes = 0;
    /// Up to here the log stands in the records of the shard's queues.
    cluster::LogIndex recorded;
};

}  // namespace lvt::broker
