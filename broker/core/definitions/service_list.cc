#include "broker/core/definitions/service_list.h"

#include "broker/core/definitions/proposals.h"
#include "protocol/base/parse_number.h"

namespace lvt::broker {
namespace {

constexpr ByteView kProcessTokenPrefix("\0process\0", 9);
/// The value has the start number and the token, with a space between them.
constexpr ByteView kServicePrefix("\0service\0", 9);

Bytes service_name(cluster::NodeId node) {
    return Bytes(kServicePrefix) + std::to_string(node.value());
}

cluster::NodeId node_after(ByteView prefix, ByteView name) {
    return cluster::NodeId(parse_number<std::uint64_t>(name.substr(prefix.size())).value_or(0));
}

ServiceEntry read_service_entry(ByteView value) {
    const std::size_t space = value.find(' ');
    return {
        parse_number<std::uint64_t>(value.substr(0, space)).value_or(0),
        parse_number<std::uint64_t>(value.substr(space + 1)).value_or(0)};
}

std::map<cluster::NodeId, Bytes> parameters_of_nodes(const Topology& topology, ByteView prefix) {
    std::map<cluster::NodeId, Bytes> out;
    const auto& all = topology.global_parameters();
    for (auto at = all.lower_bound(prefix); at != all.end() && at->first.starts_with(prefix); ++at)
        out.emplace(node_after(prefix, at->first), at->second);
    return out;
}

std::vector<MetadataCommand> what_ends_with(const Topology& topology, cluster::NodeId node) {
    std::vector<MetadataCommand> commands;
    for (const auto& [vhost_name, vhost] : topology.vhosts()) {
        for (const auto& [name, queue] : vhost->queues()) {
            if (queue->home == node && !queue->persistent)
                commands.emplace_back(DeleteQueue{vhost_name, name, queue->uid});
        }
    }
    if (Bytes token = process_token_name(node); topology.global_parameters().contains(token))
        commands.emplace_back(DeleteGlobalParameter{std::move(token)});
    return commands;
}

}  // namespace

bool is_service_parameter(ByteView name) { return name.starts_with(kServicePrefix); }

ServiceList nodes_in_service(const Topology& topology) {
    ServiceList list;
    for (const auto& [node, value] : parameters_of_nodes(topology, kServicePrefix))
        list.emplace(node, read_service_entry(value));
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
    request.commands.append_range(what_ends_with(topology, node_after(kServicePrefix, name)));
}

Bytes process_token_name(cluster::NodeId node) {
    return Bytes(kProcessTokenPrefix) + std::to_string(node.value());
}

std::map<cluster::NodeId, Bytes> process_tokens(const Topology& topology) {
    return parameters_of_nodes(topology, kProcessTokenPrefix);
}

}  // namespace lvt::broker
