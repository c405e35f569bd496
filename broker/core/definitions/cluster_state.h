// A cluster's definitions as a whole: what a node gives to one that is too far behind for the group's log, and what that one has to change.
#pragma once

#include "broker/core/topology/topology.h"

#include <vector>

namespace lvt::broker {

/// Each node of a cluster has its own: the group is not told.
bool is_of_one_node(const MetadataCommand& command, const Topology& topology);

Bytes encode_cluster_state(const Topology& topology);
/// The commands that make of `topology` what the state says, in their order.
Result<std::vector<MetadataCommand>> commands_towards(ByteView state, const Topology& topology);

}  // namespace lvt::broker
