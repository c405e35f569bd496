// Turns unreplicated queues into replicated ones. Their node founds a shard with itself as the only
// member and migrates the queues into it, which clients do not notice. Then the shard grows like
// any other.
#pragma once

#include "broker/core/topology/topology.h"

#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace lvt::broker {

/// Returns true if a queue with this declaration is to be replicated.
bool is_replicated(const Topology& topology, Replicate which, const PutQueue& queue);

/// Returns true if one node has the queue, and it is due to become replicated.
bool is_due_to_migrate(Replicate which, const QueueEntry& queue);

struct QueueMigration {
    /// One batch of commands that migrate queues into the single-member shards of their nodes.
    std::vector<MetadataCommand> moves;
    /// The nodes that have queues beyond this batch, or no such shard. Their shards must not grow
    /// yet.
    std::set<cluster::NodeId> alone;
};
QueueMigration plan_migration(const Topology& topology, Replicate which);

/// Returns true if the command migrates a queue into a shard that has grown since the proposal. The
/// shard's other members would never receive the queue's messages.
bool is_stale_migration(const Topology& topology, const MetadataCommand& command);

/// Caches the migration plan, and scans the queues only when their placement or `which` changes.
class MigrationWatch {
public:
    /// The result is valid until the next call.
    const QueueMigration& update(const Topology& topology, Replicate which);

private:
    std::optional<std::pair<std::uint64_t, Replicate>> seen_;
    QueueMigration found_;
};

}  // namespace lvt::broker
