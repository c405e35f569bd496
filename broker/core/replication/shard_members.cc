#include "broker/core/replication/shard_members.h"

#include <algorithm>

namespace lvt::broker {

using cluster::CatchUp;
using cluster::Configuration;
using cluster::RaftGroup;
using cluster::Role;

namespace {

bool has_online_peer(const ShardPlace& place, cluster::NodeId self) {
    return std::ranges::any_of(place.members, [&](const ShardPlace::Member& member) {
        return member.id != self && member.part == ShardPart::keeps && member.online;
    });
}

/// A repaired node returns under its name with a new ID. Its old ID looks online for some seconds.
bool is_replaced(const ShardPlace& place, const ShardPlace::Member& old) {
    return std::ranges::any_of(place.members, [&](const ShardPlace::Member& member) {
        return member.part == ShardPart::keeps && member.online && !old.name.empty() &&
               member.name == old.name;
    });
}

/// Adds and promotes new members. Returns true while one is joining. A step that the group rejects
/// is retried by the next call.
bool add_members(const ShardPlace& place, RaftGroup& group, std::uint64_t now_ms) {
    bool is_joining = false;
    for (const ShardPlace::Member& member : place.members) {
        if (member.part != ShardPart::keeps) continue;
        const std::optional<Role> role = group.configuration().role_of(member.id);
        if (role == Role::voter) continue;
        is_joining = true;
        // A member that is down would hold up the other changes, or weaken the majority as a voter.
        if (role && !member.online) continue;
        if (!role) {
            (void)group.add(now_ms, member.id);
            continue;
        }
        const CatchUp state = group.catch_up_of(member.id);
        if (state == CatchUp::finished)
            (void)group.promote(now_ms, member.id);
        else if (state != CatchUp::running)
            (void)group.catch_up(now_ms, member.id);
        else if (group.commit_index() == group.log().last())
            // The new member reports progress only in reply to entries, and there may be none.
            (void)group.submit_barrier(now_ms);
    }
    return is_joining;
}

}  // namespace

void log_rolled_back(LogSink& log, cluster::NodeId shard, const cluster::GroupOutput& output) {
    for (const cluster::NodeId node : output.rolled_back)
        log.log(
            LogLevel::warning,
            "cluster: node {:016x} has lost entries of shard {:016x} that it had stored, as after "
            "a restore from a snapshot; it receives them again",
            node.value(),
            shard.value());
}

ShardStep step_towards(
    const ShardPlace& place, cluster::NodeId self, RaftGroup& group, std::uint64_t now_ms) {
    // Unreachable members are removed first, because they only weaken the majority. Reachable ones
    // stay until their successor has caught up.
    for (const ShardPlace::Member& member : place.members) {
        // The member was about to rejoin when a late report marked it as having left.
        if (member.part == ShardPart::left && group.configuration().role_of(member.id))
            (void)group.remove(now_ms, member.id);
        if (member.part != ShardPart::leaves) continue;
        const Configuration committed = group.log().configuration_at(group.commit_index()).second;
        if (!committed.role_of(member.id) && !group.configuration().role_of(member.id))
            return {member.id};
        if (!member.online || is_replaced(place, member)) (void)group.remove(now_ms, member.id);
    }
    if (add_members(place, group, now_ms)) return {};
    for (const ShardPlace::Member& member : place.members) {
        if (member.part != ShardPart::leaves) continue;
        if (member.id != self)
            (void)group.remove(now_ms, member.id);
        else if (place.staying_replicas() > 0)
            return {{}, has_online_peer(place, self)};
    }
    return {};
}

}  // namespace lvt::broker
