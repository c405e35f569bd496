// The queues and the token that end with the process of their node.
#pragma once

#include "broker/core/topology/topology.h"

#include <map>
#include <vector>

namespace lvt::broker {

/// Returns the commands that delete the exclusive and non-durable queues of the process `lost`,
/// and its token.
/// Each names its queue by uid, so it never deletes a newer queue of the same name. There are none
/// if the node has started again: its new process deletes the old queues itself.
std::vector<MetadataCommand> delete_transient_queues(const Topology& topology, ClusterNode lost);

/// A node sets this hidden global parameter to a token while state elsewhere depends on its process.
/// The majority deletes it with the node's transient queues, so all nodes learn of the loss in the
/// same order, and so does the node itself if it returns.
Bytes process_token_name(cluster::NodeId node);
/// Returns the nodes that have such a parameter, with its value.
std::map<cluster::NodeId, Bytes> process_tokens(const Topology& topology);

}  // namespace lvt::broker
