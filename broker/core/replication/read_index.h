// Decides when a replica has all entries that its shard had committed at some moment. The replica
// asks the members for the ends of their logs, and waits until it has stored that much.
#pragma once

#include "broker/core/api/shard_place.h"
#include "broker/core/api/shard_status.h"

#include <optional>
#include <vector>

namespace lvt::broker {

/// The state of one replica of a shard.
struct ReplicaReport {
    cluster::NodeId node;
    bool leads = false;
    cluster::Term term;
    cluster::LogIndex last;
};

ReplicaReport report_of(cluster::NodeId node, const ShardStatus& replica);

struct ReadIndex {
    /// This index covers all entries that were committed before the members were asked.
    cluster::LogIndex index;
    /// The asking replica's log began after this index. Only its records can have earlier entries.
    cluster::LogIndex log_begin;

    /// Returns true if the replica's records and log are on its disk up to `index`, without a gap.
    bool is_reached_by(const ShardStatus& replica) const;
};

/// Returns the end of the leader's log, provided that a majority of the voters knows of no later
/// term. `reports` includes that of `own`, the replica that has asked.
std::optional<ReadIndex> find_read_index(
    const ShardPlace& place, const ShardStatus& own, const std::vector<ReplicaReport>& reports);

}  // namespace lvt::broker
