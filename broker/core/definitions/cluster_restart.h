// Tells whether all nodes of a cluster have restarted, which ends its non-durable exchanges.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/api/cluster_entry.h"
#include "broker/core/topology/topology.h"

#include <optional>

namespace lvt::broker {

/// Returns true if the process had begun to serve clients by the last applied entry. A process can
/// propose changes before that, for example to take a shard over.
bool has_begun(const Topology& topology, ClusterNode process);

/// Returns the change that keeps has_begun() current, if `entry` with its `request` needs one.
std::optional<MetadataCommand> track_start(
    const Topology& topology, const ClusterEntry& entry, const ChangeDefinitions& request);

}  // namespace lvt::broker
