// Places queues in shards and shards on nodes (see ShardPlace). Each node founds one shard, and a
// node that leaves the cluster is replaced.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "protocol/base/random.h"

#include <map>
#include <set>

namespace lvt::broker {

struct CoreContext;

/// Returns the node or shard for a new queue. All replicated queues that are declared at this node
/// go to one shard, as long as that shard is available.
cluster::NodeId home_for(CoreContext& core, const PutQueue& queue);

/// By node: how many shards it keeps and is to go on keeping.
std::map<cluster::NodeId, std::size_t> count_kept(
    const std::map<cluster::NodeId, ShardPlace>& shards);

/// What has to be said so that every shard is kept by `nodes` alone, and by as many as it needs. Nothing: it is so, or will be.
/// Shards that were founded by one of `alone` do not grow yet. A node that has left a shard comes back only where no other one is there, and
/// only in place of a node that goes from the cluster: with these commands, or before where the shard is `bereaved`.
std::vector<MetadataCommand> place_shards(
    const std::map<cluster::NodeId, ShardPlace>& shards, const std::vector<cluster::NodeId>& nodes,
    const std::set<cluster::NodeId>& alone = {}, const std::set<cluster::NodeId>& bereaved = {});

/// A shard for each node that has none, so that each serves its share. The nodes of each one follow each other in the ring of all. Two nodes
/// have shards of two until a third one comes. Those of `alone` keep theirs alone at first. If theirs has grown, they found a further one where `further`.
std::optional<MetadataCommand> found_shards(
    const std::map<cluster::NodeId, ShardPlace>& shards, const std::vector<cluster::NodeId>& nodes,
    Random& random, const std::set<cluster::NodeId>& alone = {}, bool further = false);

}  // namespace lvt::broker
