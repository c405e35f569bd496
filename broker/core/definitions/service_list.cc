#include "broker/core/definitions/service_list.h"

#include "broker/core/definitions/proposals.h"
#include "protocol/base/parse_number.h"

namespace lvt::broker {
namespace {

/// The value has the start number and the token, with a space between them.
constexpr ByteView kServicePrefix("\0service\0", 9);

Bytes service_name(cluster::NodeId node) {
    return Bytes(kServicePrefix) + std::to_string(node.value());
}

cluster::NodeId node_of_service(ByteView name) {
    return cluster::NodeId(
        parse_number<std::uint64_t>(name.substr(kServicePrefix.size())).value_or(0));
}

ServiceEntry read_service_entry(ByteView value) {
    const std::size_t space = value.find(' ');
    return {
        parse_number<std::uint64_t>(value.substr(0, space)).value_or(0),
        parse_number<std::uint64_t>(value.substr(space + 1)).value_or(0)};
}

std::vector<MetadataCommand> what_ends_with(const Topology& topology, cluster::NodeId node) {
    std::vector<MetadataCommand> commands;
    for (const auto& [vhost_name, vhost] : topology.vhosts()) {
        for (const auto& [name, queue] : vhost->queues()) {
            if (queue->home == node && !queue->persistent)
                commands.emplace_back(DeleteQueue{vhost_name, name, queue->uid});
        }
    }
    return commands;
}

}  // namespace

bool is_service_parameter(ByteView name) { return name.starts_with(kServicePrefix); }

ServiceList nodes_in_service(const Topology& topology) {
    ServiceList list;
    const auto& all = topology.global_parameters();
    for (auto at = all.lower_bound(kServicePrefix);
         at != all.end() && is_service_parameter(at->first);
         ++at)
        list.emplace(node_of_service(at->first), read_service_entry(at->second));
    return list;
}

ChangeDefinitions entering(cluster::NodeId node, ServiceEntry entry) {
    return {
        {PutGlobalParameter{service_name(node), fmt::format("{} {}", entry.starts, entry.token)}}};
}

std::optional<ChangeDefinitions> expulsion(const Topology& topology, ClusterNode lost) {
    const Bytes name = service_name(lost.id);
    const ByteView listed = parameter_of(topology, name);
    if (listed.empty() ? what_ends_with(topology, lost.id).empty()
                       : read_service_entry(listed).starts > lost.starts)
        return std::nullopt;
    return expecting(name, listed, DeleteGlobalParameter{name});
}

void add_ended_queues(const Topology& topology, ChangeDefinitions& request) {
    if (request.commands.size() != 1) return;
    const auto* const put = std::get_if<PutGlobalParameter>(&request.commands.front());
    const auto* const removal = std::get_if<DeleteGlobalParameter>(&request.commands.front());
    const Bytes name = put != nullptr ? put->name : removal != nullptr ? removal->name : Bytes();
    if (!is_service_parameter(name)) return;
    // A process that returns before anybody has expelled it keeps its queues.
    const ByteView listed = parameter_of(topology, name);
    if (put != nullptr &&
        read_service_entry(put->value).starts == read_service_entry(listed).starts)
        return;
    request.commands.append_range(what_ends_with(topology, node_of_service(name)));
}

}  // namespace lvt::broker
