// Tells whether all nodes of a cluster have restarted, which ends its non-durable exchanges.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/api/cluster_entry.h"
#include "broker/core/topology/topology.h"

#include <vector>

namespace lvt::broker {

/// Returns all non-durable exchanges, unless one of the `alive` processes has begun to serve clients.
std::vector<DeleteExchange> ended_exchanges(
    const Topology& topology, const std::vector<ClusterNode>& alive);

/// Removes an outdated BeginRun from the entry's `request`. Returns the changes that record which
/// processes have begun to serve. They must be applied after the request.
std::vector<MetadataCommand> track_start(
    const Topology& topology, const ClusterEntry& entry, ChangeDefinitions& request);

}  // namespace lvt::broker
