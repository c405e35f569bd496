// Converts the definitions that earlier versions have stored. Each conversion runs once, when the
// definitions reach its feature level, which in a cluster is at the same log entry on all nodes.
#pragma once

#include "broker/core/topology/topology.h"

#include <vector>

namespace lvt::broker {

/// Returns the changes that bring the topology from its own level to this one.
std::vector<MetadataCommand> conversions_to(FeatureLevel level, const Topology& topology);

}  // namespace lvt::broker
