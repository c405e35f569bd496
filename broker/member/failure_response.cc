#include "broker/member/failure_response.h"

#include "broker/core/topology/topology.h"
#include "broker/management/api/node_facts.h"
#include "cluster/node/peer.h"

#include <algorithm>
#include <map>

namespace lvt::broker {

using cluster::LinkComparison;
using cluster::NodeId;

namespace {

/// Returns the links that the other members have reported.
std::map<NodeId, LinkComparison::Links> reported_links(const ClusterStatus& status) {
    std::map<NodeId, LinkComparison::Links> out;
    for (const NodeId id : status.others) {
        const auto node = std::ranges::find(status.nodes, to_text(id), &ClusterStatus::Node::id);
        if (node == status.nodes.end()) continue;
        const auto facts = decode_node_facts(node->facts);
        if (!facts) continue;
        for (const std::uint64_t linked : facts->links) out[id].insert(NodeId(linked));
    }
    return out;
}

}  // namespace

void FailureResponse::check_links() {
    const ClusterStatus status = cluster_.status();
    std::vector<NodeId> candidates = links_.update(
        static_cast<std::uint64_t>(clock_.now().monotonic.count()),
        {status.links.begin(), status.links.end()},
        reported_links(status));
    if (candidates.empty()) return;
    const auto first = static_cast<std::ptrdiff_t>(attempts_++ % candidates.size());
    std::rotate(candidates.begin(), candidates.begin() + first, candidates.end());
    if (status.leads_all_members) cluster_.hand_over(candidates.front());
    hand_over_shards(candidates);
}

void FailureResponse::hand_over_shards(const std::vector<NodeId>& candidates) {
    std::vector<HandOverShard> handovers;
    for (const ShardStatus& shard : core_.shard_status()) {
        const ShardPlace& place = core_.topology().shards().at(shard.shard);
        if (place.server != core_.topology().node()) continue;
        const auto successor = std::ranges::find_if(candidates, [&](NodeId id) {
            const ShardPlace::Member* const member = place.find(id);
            return member && member->part == ShardPart::keeps && member->votes && member->online;
        });
        if (successor != candidates.end()) handovers.push_back({shard.shard, *successor});
    }
    for (const HandOverShard& handover : handovers) {
        log_.log(
            LogLevel::warning,
            "cluster: node {} reaches members that this node does not, and is asked to lead shard "
            "{:016x}",
            to_text(handover.to),
            handover.shard.value());
        thread_.administer(handover, [](const AdminReply&) {});
    }
}

}  // namespace lvt::broker
