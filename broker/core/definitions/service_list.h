// The definitions list the nodes that are in service, each in a hidden global parameter. The entry
// that removes a process from the list also deletes what ends with it, so all nodes learn of the
// loss in the same order, and so does the node itself if it returns.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/topology/topology.h"

#include <map>
#include <optional>

namespace lvt::broker {

struct ServiceEntry {
    std::uint64_t starts = 0;
    /// It is new each time that the process enters service, so a late expulsion has no effect.
    std::uint64_t token = 0;

    bool operator==(const ServiceEntry&) const = default;
};
using ServiceList = std::map<cluster::NodeId, ServiceEntry>;

ServiceList nodes_in_service(const Topology& topology);
bool is_service_parameter(ByteView name);

ChangeDefinitions entering(cluster::NodeId node, ServiceEntry entry);
/// Returns nothing if the node has a later process than `lost`, or has left nothing behind.
std::optional<ChangeDefinitions> expulsion(const Topology& topology, ClusterNode lost);
/// If the request ends the service of a process, this adds the deletion of its exclusive and
/// non-durable queues.
void add_ended_queues(const Topology& topology, ChangeDefinitions& request);

}  // namespace lvt::broker
