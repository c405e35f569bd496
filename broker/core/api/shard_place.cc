#include "broker/core/api/shard_place.h"

#include "cluster/node/lineage.h"

#include <algorithm>

namespace lvt::broker {

using cluster::NodeId;

namespace {

/// A gap between two leases is short if it is shorter than a lease.
constexpr Milliseconds kShortGap{250};

}  // namespace

const ShardPlace::Member* ShardPlace::find(NodeId node) const {
    const auto found = std::ranges::find(members, node, &Member::id);
    return found == members.end() ? nullptr : &*found;
}

bool ShardPlace::has(NodeId node) const {
    const Member* const member = find(node);
    return member && member->part != ShardPart::left;
}

std::size_t ShardPlace::staying_replicas() const {
    return static_cast<std::size_t>(std::ranges::count(members, ShardPart::keeps, &Member::part));
}

std::size_t ShardPlace::voters() const {
    return static_cast<std::size_t>(std::ranges::count_if(members, [](const Member& member) {
        return member.part != ShardPart::left && member.votes;
    }));
}

bool ShardPlace::is_default_of(NodeId node, NodeId shard) const {
    return cluster::is_same_node(members.front().id, node) && has(node) && !is_further_shard(shard);
}

bool ShardPlace::change(NodeId node, ShardPart part) {
    const auto found = std::ranges::find(members, node, &Member::id);
    if (part == ShardPart::keeps && staying_replicas() >= kCopies) return false;
    if (found == members.end()) {
        members.push_back({node, part});
        return true;
    }
    const bool follows =
        part == ShardPart::keeps ? found->part == ShardPart::left : found->part < part;
    if (follows) found->part = part;
    return follows;
}

bool ShardPlace::note_lease(Milliseconds until, Milliseconds now) {
    const bool had_lease = leader_lease_until > now;
    leader_lease_until = until;
    if (until > now || until == Milliseconds(0)) last_lease_end = until;
    return until > now && !had_lease;
}

bool ShardPlace::has_recent_lease(Milliseconds now) const {
    return last_lease_end > now - kShortGap;
}

}  // namespace lvt::broker
