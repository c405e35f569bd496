#include "broker/core/replication/shard_placement.h"

#include "broker/core/api/retired_shards.h"
#include "broker/core/context/core_context.h"
#include "broker/core/peer/remote_peers.h"
#include "broker/core/replication/queue_migration.h"
#include "broker/core/topology/replicate_parameter.h"
#include "cluster/node/lineage.h"

#include <algorithm>
#include <functional>
#include <tuple>

namespace lvt::broker {

using cluster::NodeId;
using Places = std::map<NodeId, ShardPlace>;

namespace {

bool has_other_identity(const ShardPlace& place, NodeId node, ShardPart part) {
    return std::ranges::any_of(place.members, [&](const ShardPlace::Member& member) {
        return member.part == part && cluster::is_other_identity(member.id, node);
    });
}

/// Returns the other nodes that this one knows to be down. Only other nodes have a name.
std::set<NodeId> find_offline(const Places& shards) {
    std::set<NodeId> found;
    for (const auto& [id, place] : shards) {
        for (const ShardPlace::Member& member : place.members)
            if (!member.online && !member.name.empty()) found.insert(member.id);
    }
    return found;
}

/// Returns the repaired node whose old replica leaves, or else the node with the fewest shards, or
/// 0 if there is none. Running nodes are preferred. The candidates are the nodes that have left
/// this shard if `has_left` is set, and otherwise those that were never in it.
NodeId newcomer(
    const ShardPlace& place, const std::vector<NodeId>& nodes,
    const std::map<NodeId, std::size_t>& kept, const std::set<NodeId>& offline, bool has_left) {
    NodeId out;
    std::tuple<bool, bool, std::size_t> best;
    for (const NodeId node : nodes) {
        if (place.has(node) || (place.find(node) != nullptr) != has_left) continue;
        // One failing disk must not cost a shard two replicas.
        if (has_other_identity(place, node, ShardPart::keeps)) continue;
        // The shard's leader may have removed the old replica before its successor is chosen.
        const bool is_heir = has_other_identity(place, node, ShardPart::leaves) ||
                             has_other_identity(place, node, ShardPart::left);
        const auto found = kept.find(node);
        const std::size_t count = found == kept.end() ? 0 : found->second;
        const std::tuple rank(!is_heir, offline.contains(node), count);
        if (out != NodeId{} && rank >= best) continue;
        out = node;
        best = rank;
    }
    return out;
}

/// Returns true if a running node that leaves or has left the shard is a better replica than
/// `next`: because that is down, or because the node was restored to an ID before its last repair.
bool has_better_former(
    const ShardPlace& place, const std::vector<NodeId>& nodes, const std::set<NodeId>& offline,
    NodeId next) {
    return std::ranges::any_of(nodes, [&](NodeId node) {
        const ShardPlace::Member* const member = place.find(node);
        if (!member || member->part == ShardPart::keeps || offline.contains(node)) return false;
        if (has_other_identity(place, node, ShardPart::keeps)) return false;
        return offline.contains(next) || (has_other_identity(place, node, ShardPart::leaves) &&
                                          !cluster::is_same_node(next, node));
    });
}

/// Returns true if the shard has a leader, or can be expected to elect one soon.
bool is_available(CoreContext& core, NodeId shard, const ShardPlace& place) {
    if (place.server != NodeId{}) return true;
    std::size_t voters = 0;
    std::size_t online = 0;
    for (const ShardPlace::Member& member : place.members) {
        if (member.part == ShardPart::left || !member.votes) continue;
        ++voters;
        if (member.online || member.id == core.node.id) ++online;
    }
    if (2 * online <= voters) return false;
    const Milliseconds now = core.now.monotonic;
    return now < core.leaderless_since.try_emplace(shard, now).first->second + kLeaderTimeout;
}

}  // namespace

NodeId placement_for(CoreContext& core, const PutQueue& queue) {
    const auto& shards = core.topology.shards();
    if (shards.empty()) return core.node.id;
    const Replicate which = replicate_in_force(core.topology, core.options.replicate);
    if (!is_replicated(core.topology, which, queue)) return core.node.id;
    // A declaration of a queue that exists places nothing, and must not count as if it did.
    const VirtualHost* const vhost = core.topology.find_vhost(queue.vhost);
    const bool is_new = vhost == nullptr || vhost->find_queue(queue.name) == nullptr;
    const LeaderLocator locator =
        is_new ? locator_of(core.topology, queue, core.options.leader_locator)
               : LeaderLocator::client_local;
    const auto is_usable = std::bind_front(is_available, std::ref(core));
    if (locator == LeaderLocator::balanced) return core.balancer.choose(core.topology, is_usable);
    if (locator == LeaderLocator::by_virtual_host)
        return core.balancer.choose_for(core.topology, queue.vhost, is_usable);
    const NodeId self = core.node.id;
    const auto rank = [&](const auto& shard) {
        const auto& [id, place] = shard;
        // The shard that this node founded stays its choice through restarts and failovers.
        const bool is_own = place.is_default_of(self, id);
        // A shard that existing queues migrate into has a single member until the migration ends.
        return std::tuple(
            is_available(core, id, place), is_own, place.server == self, place.staying_replicas());
    };
    return std::ranges::max_element(shards, {}, rank)->first;
}

std::map<NodeId, std::size_t> count_replicas(const Places& shards) {
    std::map<NodeId, std::size_t> kept;
    for (const auto& [id, place] : shards) {
        for (const ShardPlace::Member& member : place.members)
            if (member.part == ShardPart::keeps) ++kept[member.id];
    }
    return kept;
}

std::vector<MetadataCommand> place_shards(
    const Places& shards, const std::vector<NodeId>& nodes, const std::set<NodeId>& alone,
    const std::set<NodeId>& understaffed) {
    std::map<NodeId, std::size_t> kept = count_replicas(shards);
    const std::set<NodeId> offline = find_offline(shards);
    std::vector<MetadataCommand> out;
    for (const auto& [id, place] : shards) {
        if (is_retired(place)) continue;
        if (place.members.size() == 1 && alone.contains(place.members.front().id)) continue;
        ShardPlace after = place;
        std::vector<ChangeShard> changes;
        for (const ShardPlace::Member& member : place.members) {
            const bool stays = std::ranges::find(nodes, member.id) != nodes.end();
            if (!stays && after.change(member.id, ShardPart::leaves))
                changes.push_back({id, member.id, ShardPart::leaves});
        }
        // Removals that were requested at different nodes can together name every replica.
        const bool takes_back =
            !changes.empty() || understaffed.contains(id) || place.staying_replicas() == 0;
        while (after.staying_replicas() < ShardPlace::kCopies) {
            NodeId next = newcomer(after, nodes, kept, offline, false);
            if (takes_back && (next == NodeId{} || has_better_former(after, nodes, offline, next)))
                next = newcomer(after, nodes, kept, offline, true);
            if (next == NodeId{}) break;
            after.change(next, ShardPart::keeps);
            ++kept[next];
            changes.push_back({id, next, ShardPart::keeps});
        }
        // At least one replica must keep the messages.
        if (after.staying_replicas() == 0) continue;
        out.insert(out.end(), changes.begin(), changes.end());
    }
    return out;
}

std::optional<MetadataCommand> found_shards(
    const Places& shards, const std::vector<NodeId>& nodes, Random& random,
    const std::set<NodeId>& alone, bool further) {
    if (nodes.size() < 2) return std::nullopt;
    FoundShards found;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        const bool is_alone = alone.contains(nodes[i]);
        bool has_one = false;
        bool has_small = false;
        for (const auto& [id, place] : shards) {
            const NodeId founder = place.members.front().id;
            if (!cluster::is_same_node(founder, nodes[i])) continue;
            has_one = has_one || !is_further_shard(id);
            has_small = has_small || (founder == nodes[i] && place.members.size() == 1);
        }
        if (has_one && (!is_alone || !further || has_small)) continue;
        FoundShards::Shard& shard = found.shards.emplace_back();
        const std::uint64_t number = random.next();
        shard.id = NodeId(has_one ? (number | 3) - 1 : number | 1);
        const std::size_t copies = is_alone ? 1 : std::min(nodes.size(), ShardPlace::kCopies);
        for (std::size_t copy = 0; copy < copies; ++copy)
            shard.members.push_back(nodes[(i + copy) % nodes.size()]);
    }
    if (found.shards.empty()) return std::nullopt;
    return found;
}

}  // namespace lvt::broker
