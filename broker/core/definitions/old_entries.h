// The rules by which versions up to 0.5.0 have applied entries of the metadata group's log. A node
// that replays such entries must decide like the nodes that have applied them before the upgrade.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/api/cluster_entry.h"
#include "broker/core/topology/topology.h"

#include <vector>

namespace lvt::broker {

/// A conditional deletion names the last takeover of the queue's shard. This removes that name from
/// the request, and also the deletion if another takeover has come first.
void pass_fence(const Topology& topology, ChangeDefinitions& request);

/// Removes an outdated BeginRun from the entry's `request`. Returns the changes that record which
/// processes have begun to serve. They must be applied after the request.
std::vector<MetadataCommand> track_start(
    const Topology& topology, const ClusterEntry& entry, ChangeDefinitions& request);

/// Returns the exchanges that a BeginRun deletes.
std::vector<DeleteExchange> ended_exchanges(const Topology& topology, const BeginRun& command);

}  // namespace lvt::broker
