// The snapshot of a cluster's definitions. A node receives it when it lags behind the start of the
// metadata group's log, and derives the changes that it must apply.
#pragma once

#include "broker/core/topology/topology.h"

#include <vector>

namespace lvt::broker {

/// Returns true if the command is local to one node, and is never sent to the metadata group.
bool is_node_local(const MetadataCommand& command, const Topology& topology);

Bytes encode_cluster_state(const Topology& topology);
/// Returns the commands that turn `topology` into `state`, in the order in which to apply them.
Result<std::vector<MetadataCommand>> commands_towards(ByteView state, const Topology& topology);

}  // namespace lvt::broker
