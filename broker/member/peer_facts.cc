#include "broker/member/peer_facts.h"

#include "broker/member/cluster_server.h"
#include "cluster/node/peer.h"

#include <algorithm>

namespace lvt::broker {

std::vector<PeerFacts> peer_facts(const ClusterStatus& cluster) {
    std::vector<PeerFacts> peers;
    for (const cluster::NodeId id : cluster.others) {
        const auto node =
            std::ranges::find(cluster.nodes, cluster::to_text(id), &ClusterStatus::Node::id);
        if (node != cluster.nodes.end())
            peers.push_back({id, node->running, node->voter, decode_node_facts(node->facts)});
    }
    return peers;
}

}  // namespace lvt::broker
