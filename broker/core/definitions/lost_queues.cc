#include "broker/core/definitions/lost_queues.h"

#include "protocol/base/parse_number.h"

namespace lvt::broker {

namespace {

constexpr ByteView kProcessTokenPrefix("\0process\0", 9);

}  // namespace

Bytes process_token_name(cluster::NodeId node) {
    return Bytes(kProcessTokenPrefix) + std::to_string(node.value());
}

std::map<cluster::NodeId, Bytes> process_tokens(const Topology& topology) {
    std::map<cluster::NodeId, Bytes> out;
    const auto& all = topology.global_parameters();
    for (auto at = all.lower_bound(kProcessTokenPrefix);
         at != all.end() && at->first.starts_with(kProcessTokenPrefix);
         ++at) {
        const ByteView node = ByteView(at->first).substr(kProcessTokenPrefix.size());
        out.emplace(cluster::NodeId(parse_number<std::uint64_t>(node).value_or(0)), at->second);
    }
    return out;
}

std::vector<MetadataCommand> delete_transient_queues(const Topology& topology, ClusterNode lost) {
    std::vector<MetadataCommand> commands;
    // A queue is declared by a proposal of its node, which also records that node's start number.
    const auto mark = topology.applied().marks.find(lost.id);
    if (mark != topology.applied().marks.end() && mark->second.starts > lost.starts)
        return commands;
    for (const auto& [vhost_name, vhost] : topology.vhosts()) {
        for (const auto& [name, queue] : vhost->queues()) {
            if (queue->home == lost.id && !queue->persistent)
                commands.emplace_back(DeleteQueue{vhost_name, name, queue->uid});
        }
    }
    if (Bytes token = process_token_name(lost.id); topology.global_parameters().contains(token))
        commands.emplace_back(DeleteGlobalParameter{std::move(token)});
    return commands;
}

}  // namespace lvt::broker
