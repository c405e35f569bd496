#include "broker/core/replication/shard_sharing.h"

#include "broker/core/api/retired_shards.h"
#include "broker/core/replication/shard_placement.h"

#include <algorithm>

namespace lvt::broker {

using cluster::NodeId;

namespace {

/// An operator may be emptying a node that has left a shard, so it is given no others.
bool has_left_any(const ShardSharing::Places& shards, NodeId node) {
    return std::ranges::any_of(shards, [node](const auto& shard) {
        const ShardPlace::Member* const member = shard.second.find(node);
        return member && member->part != ShardPart::keeps && !is_retired(shard.second);
    });
}

bool is_changing(const ShardPlace& place) {
    return std::ranges::count(place.members, ShardPart::leaves, &ShardPlace::Member::part) > 0;
}

}  // namespace

bool ShardSharing::is_member(NodeId node) const { return std::ranges::binary_search(nodes_, node); }

bool ShardSharing::may_rejoin(const ShardPlace& place) const {
    std::size_t replicas = 0;
    std::size_t others = 0;
    for (const ShardPlace::Member& member : place.members)
        if (is_member(member.id)) ++(member.part == ShardPart::keeps ? replicas : others);
    return replicas < ShardPlace::kCopies && others > 0;
}

void ShardSharing::watch(
    const Places& shards, const std::vector<NodeId>& nodes, bool all_run, Milliseconds now) {
    if (!all_run || nodes != nodes_) stable_since_ = now;
    for (const NodeId node : std::exchange(nodes_, nodes)) {
        if (is_member(node)) continue;
        for (const auto& [id, place] : shards)
            if (place.find(node)) understaffed_.insert(id);
    }
    std::erase_if(understaffed_, [&](NodeId shard) {
        const auto place = shards.find(shard);
        return place == shards.end() || !may_rejoin(place->second);
    });
}

std::vector<MetadataCommand> ShardSharing::next_move(
    const Places& shards, const std::vector<NodeId>& nodes, Milliseconds now) const {
    if (nodes != nodes_ || now - stable_since_ < kCalm) return {};
    if (std::ranges::any_of(shards, [](const auto& one) { return is_changing(one.second); }))
        return {};
    std::map<NodeId, std::size_t> kept = count_replicas(shards);
    std::vector<MetadataCommand> move;
    // With a difference of one, a move would only swap the two.
    std::size_t widest = 1;
    for (const NodeId to : nodes_) {
        if (has_left_any(shards, to)) continue;
        for (const auto& [id, place] : shards) {
            if (place.find(to) || place.staying_replicas() < ShardPlace::kCopies) continue;
            if (place.server == NodeId{}) continue;
            for (const ShardPlace::Member& from : place.members) {
                // The leader stays, so that clients notice nothing.
                if (from.part != ShardPart::keeps || from.id == place.server) continue;
                if (kept[from.id] <= kept[to] + widest) continue;
                widest = kept[from.id] - kept[to];
                move = {
                    ChangeShard{id, from.id, ShardPart::leaves},
                    ChangeShard{id, to, ShardPart::keeps}};
            }
        }
    }
    return move;
}

}  // namespace lvt::broker
