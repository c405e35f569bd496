// The queues that end with the process of their node.
#pragma once

#include "broker/core/topology/topology.h"

#include <vector>

namespace lvt::broker {

/// Returns the commands that delete the exclusive and non-durable queues of the process `lost`.
/// Each names its queue by uid, so it never deletes a newer queue of the same name. There are none
/// if the node has started again: its new process deletes the old queues itself.
std::vector<MetadataCommand> delete_transient_queues(const Topology& topology, ClusterNode lost);

}  // namespace lvt::broker
