// The definitions that version 0.2.0 refuses or ignores. A cluster accepts them only at
// FeatureLevel::v0_3, because otherwise its members would disagree about the topology.
#pragma once

#include "broker/core/topology/topology.h"

namespace lvt::broker {

/// Returns why the cluster cannot apply the command yet, or an empty string if it can.
[[nodiscard]] Bytes missing_support(const Topology& topology, const MetadataCommand& command);

/// Removes the keys of a policy that the cluster does not support yet.
void drop_unsupported_keys(const Topology& topology, PutPolicy& policy);

}  // namespace lvt::broker
