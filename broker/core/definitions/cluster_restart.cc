#include "broker/core/definitions/cluster_restart.h"

#include <algorithm>

namespace lvt::broker {
namespace {

/// This hidden global parameter exists from the first entry of a process until its BeginRun.
Bytes starting_name(cluster::NodeId node) {
    return Bytes("\0starting\0", 10) + std::to_string(node.value());
}

/// A process can propose changes before it serves clients, for example to take a shard over.
bool has_begun(const Topology& topology, ClusterNode process) {
    const auto mark = topology.applied().marks.find(process.id);
    return mark != topology.applied().marks.end() && mark->second.starts == process.starts &&
           !topology.global_parameters().contains(starting_name(process.id));
}

}  // namespace

std::vector<DeleteExchange> ended_exchanges(
    const Topology& topology, const std::vector<ClusterNode>& alive) {
    if (std::ranges::any_of(alive, [&](ClusterNode one) { return has_begun(topology, one); }))
        return {};
    std::vector<DeleteExchange> ended;
    for (const auto& [vhost_name, vhost] : topology.vhosts()) {
        for (const auto& [name, exchange] : vhost->exchanges())
            if (!exchange->durable) ended.push_back({vhost_name, name});
    }
    return ended;
}

std::optional<MetadataCommand> track_start(
    const Topology& topology, const ClusterEntry& entry, const ChangeDefinitions& request) {
    // Members of older versions count any entry as the beginning, and all must decide alike.
    if (!topology.supports(FeatureLevel::v0_5)) return std::nullopt;
    const bool begins = std::ranges::any_of(request.commands, [](const MetadataCommand& command) {
        return std::holds_alternative<BeginRun>(command);
    });
    if (begins) return DeleteGlobalParameter{starting_name(entry.origin)};
    if (entry.number == 1) return PutGlobalParameter{starting_name(entry.origin), "true"};
    return std::nullopt;
}

}  // namespace lvt::broker
