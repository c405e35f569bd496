#include "broker/core/definitions/old_entries.h"

#include "broker/core/definitions/proposals.h"

#include <algorithm>

namespace lvt::broker {
namespace {

constexpr ByteView kFencePrefix("\0leader\0", 8);
/// A hidden global parameter with this prefix and the node's ID exists from the first entry of a
/// process until the next BeginRun of any node.
constexpr ByteView kStartingPrefix{"\0starting\0", 10};

Bytes starting_name(cluster::NodeId node) {
    return Bytes(kStartingPrefix) + std::to_string(node.value());
}

bool is_begin_run(const MetadataCommand& command) {
    return std::holds_alternative<BeginRun>(command);
}

/// A process can propose changes before it serves clients, for example to take a shard over.
bool has_begun(const Topology& topology, ClusterNode process) {
    const auto mark = topology.applied().marks.find(process.id);
    return mark != topology.applied().marks.end() && mark->second.starts == process.starts &&
           !topology.global_parameters().contains(starting_name(process.id));
}

}  // namespace

void pass_fence(const Topology& topology, ChangeDefinitions& request) {
    if (request.commands.size() < 2) return;
    const auto* const deletion = std::get_if<DeleteQueue>(&request.commands.front());
    const auto* const fence = std::get_if<PutGlobalParameter>(&request.commands[1]);
    if (deletion == nullptr || fence == nullptr || !fence->name.starts_with(kFencePrefix)) return;
    request.commands.resize(parameter_of(topology, fence->name) == fence->value ? 1 : 0);
}

std::vector<MetadataCommand> track_start(
    const Topology& topology, const ClusterEntry& entry, ChangeDefinitions& request) {
    // Versions before 0.5.0 have counted any entry as the beginning.
    if (!topology.supports(FeatureLevel::v0_5)) return {};
    if (std::ranges::none_of(request.commands, is_begin_run)) {
        if (entry.number != 1) return {};
        return {PutGlobalParameter{starting_name(entry.origin), "true"}};
    }
    // Another node has begun the run since this process started, so its own view is outdated.
    if (has_begun(topology, {entry.origin, entry.starts}))
        std::erase_if(request.commands, is_begin_run);
    std::vector<MetadataCommand> changes;
    for (const auto& [name, value] : topology.global_parameters())
        if (name.starts_with(kStartingPrefix)) changes.emplace_back(DeleteGlobalParameter{name});
    return changes;
}

std::vector<DeleteExchange> ended_exchanges(const Topology& topology, const BeginRun& command) {
    const auto has_served = [&](ClusterNode one) { return has_begun(topology, one); };
    if (std::ranges::any_of(command.alive, has_served)) return {};
    std::vector<DeleteExchange> ended;
    for (const auto& [vhost_name, vhost] : topology.vhosts()) {
        for (const auto& [name, exchange] : vhost->exchanges())
            if (!exchange->durable) ended.push_back({vhost_name, name});
    }
    return ended;
}

}  // namespace lvt::broker
