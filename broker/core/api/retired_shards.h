// An empty shard whose founder has left the cluster is retired: all its replicas leave at once, and
// its Raft group stops. Its entry stays, because commands and messages in flight may name it.
#pragma once

#include "broker/core/api/metadata_command.h"

namespace lvt::broker {

/// Returns the command that retires the shard, unless that has a queue when it is applied. It needs
/// feature level 0.4.
inline ChangeShard retirement_of(cluster::NodeId shard) { return {shard, {}, ShardPart::left}; }

/// The retirement is recorded as a last member with the ID 0, so snapshots repeat the command.
inline bool is_retired(const ShardPlace& place) {
    return !place.members.empty() && place.members.back().id == cluster::NodeId{};
}

}  // namespace lvt::broker
