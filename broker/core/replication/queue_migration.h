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

/// Whether three nodes are to keep a queue that is declared so.
bool is_replicated(const Topology& topology, Replicate which, const PutQueue& queue);

/// Returns true if one node has the queue, and it is due to become replicated.
bool is_to_move(Replicate which, const QueueEntry& queue);

struct QueueMigration {
    /// Commands that have queues move into shards that their nodes serve alone; some at a time.
    std::vector<MetadataCommand> moves;
    /// Nodes that have more of them than that, or no such shard: theirs does not grow yet.
    std::set<cluster::NodeId> alone;
};
QueueMigration move_in(const Topology& topology, Replicate which);

/// The command has a queue move into a shard that has grown since it was proposed. The shard's other nodes would never hear of the queue's messages.
bool comes_too_late(const Topology& topology, const MetadataCommand& command);

/// The same, asked for again and again: looks at the queues only when something has changed.
class MigrationWatch {
public:
    /// Until the next call.
    const QueueMigration& look(const Topology& topology, Replicate which);

private:
    std::optional<std::pair<std::uint64_t, Replicate>> seen_;
    QueueMigration found_;
};

}  // namespace lvt::broker
