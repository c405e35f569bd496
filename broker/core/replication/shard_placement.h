// Places queues in shards and shards on nodes (see ShardPlace). Each node founds one shard, and a
// node that leaves the cluster is replaced.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "protocol/base/random.h"

#include <map>
#include <set>

namespace lvt::broker {

struct CoreContext;

/// Returns the node or shard for a new queue. A shard that is not available is the last choice.
cluster::NodeId placement_for(CoreContext& core, const PutQueue& queue);

/// Returns for each node the number of shards that it is a replica of and is not leaving.
std::map<cluster::NodeId, std::size_t> count_replicas(
    const std::map<cluster::NodeId, ShardPlace>& shards);

/// Returns the commands that give every shard enough replicas, all among `nodes`. There are none if
/// that holds already or is under way.
///
/// Shards that a node in `alone` founded do not grow yet. A node that has left a shard rejoins only
/// if there is no other candidate, and only in place of a node that leaves the cluster (through
/// these commands, or earlier if the shard is in `understaffed`) or if all replicas are leaving.
std::vector<MetadataCommand> place_shards(
    const std::map<cluster::NodeId, ShardPlace>& shards, const std::vector<cluster::NodeId>& nodes,
    const std::set<cluster::NodeId>& alone = {},
    const std::set<cluster::NodeId>& understaffed = {});

/// Founds a shard for each node that has none, so that each leads its share. A repaired node has
/// that of its earlier ID. A shard's members are consecutive in the ring of all nodes. Two nodes
/// have shards of two until a third joins.
///
/// The nodes in `alone` start as the only member of their shards. If such a shard has grown and
/// `further` is set, the node founds another.
std::optional<MetadataCommand> found_shards(
    const std::map<cluster::NodeId, ShardPlace>& shards, const std::vector<cluster::NodeId>& nodes,
    Random& random, const std::set<cluster::NodeId>& alone = {}, bool further = false);

}  // namespace lvt::broker
