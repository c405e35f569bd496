#include "broker/core/definitions/lost_queues.h"

namespace lvt::broker {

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
    return commands;
}

}  // namespace lvt::broker
