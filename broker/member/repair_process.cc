#include "broker/member/repair_process.h"

#include "broker/core/topology/topology.h"
#include "broker/member/repair_rules.h"
#include "broker/node/unreplicated_messages.h"
#include "cluster/node/lineage.h"
#include "cluster/node/peer.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {

using cluster::NodeId;

namespace {

/// A change of definitions has a limited size.
constexpr std::size_t kTakenOverAtOnce = 1000;
/// An obstacle is reported after this many checks, because an election is one for a moment.
constexpr unsigned kChecksBeforeReport = 5;

std::vector<const QueueEntry*> durable_queues_of(
    const Topology& topology, const std::vector<NodeId>& nodes) {
    std::vector<const QueueEntry*> queues;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (queue.persistent && std::ranges::count(nodes, queue.home) > 0 &&
            queue.delays_for == nullptr)
            queues.push_back(&queue);
    });
    return queues;
}

std::string name_a_queue_in(const Topology& topology, NodeId shard) {
    std::string found;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (!found.empty() || queue.home != shard) return;
        found = fmt::format(
            "{} '{}' in vhost '{}'",
            queue.delays_for ? "exchange" : "queue",
            queue.name,
            queue.vhost->name());
    });
    return found;
}

}  // namespace

std::set<NodeId> find_used_shards(const Topology& topology) {
    std::set<NodeId> used;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (queue.replicated) used.insert(queue.home);
    });
    return used;
}

bool predates_repair(const Topology& topology) {
    bool found = false;
    topology.for_each_entry([&](const QueueEntry& queue) {
        found = found || (queue.here && cluster::is_other_identity(queue.home, topology.node()));
    });
    return found;
}

RepairProcess::RepairProcess(
    const std::vector<OldData>& old_data, const Topology& topology, RepairHost& host, LogSink& log)
    : topology_(topology), host_(host), log_(log) {
    for (const OldData& data : old_data) old_members_.push_back({data});
}

bool RepairProcess::is_under_way() const {
    return !std::ranges::all_of(old_members_, &OldMember::finished);
}

void RepairProcess::add_problems(std::vector<std::string>& problems) const {
    for (const OldMember& old : old_members_) {
        const std::string directory = old.directory.string();
        if (!has_joined_) {
            problems.push_back(
                fmt::format(
                    "damaged data is set aside in {}, and the node waits for a majority of its "
                    "cluster",
                    directory));
        } else if (old.incomplete) {
            problems.push_back(
                fmt::format(
                    "queues that are not replicated may have lost messages with the data in {}",
                    directory));
        }
        if (old.obstructed_checks >= kChecksBeforeReport)
            problems.push_back("the repair cannot finish: " + old.obstacle);
    }
    if (!abandoned_problem_.empty()) problems.push_back(abandoned_problem_);
}

void RepairProcess::accept_loss() {
    for (OldMember& old : old_members_)
        if (std::exchange(old.incomplete, false)) host_.clear_incomplete(old.directory);
}

void RepairProcess::check() {
    has_joined_ = true;
    const Members others = host_.others();
    if (!is_under_way()) return remove_abandoned(others);
    for (OldMember& old : old_members_) {
        if (old.finished) continue;
        std::string obstacle;
        if (!old.busy) {
            const Members members = members_of(old, others);
            obstacle = members.empty() ? check_former_member(old) : check_members(old, members);
        }
        if (obstacle.empty() && !old.finished && host_.has_disk_alarm())
            obstacle = "the disk is too small. Enlarge it, or let the queues be consumed";
        note_obstacle(old, std::move(obstacle));
    }
}

void RepairProcess::note_obstacle(OldMember& old, std::string obstacle) {
    if (obstacle.empty() || obstacle != old.obstacle) old.obstructed_checks = 0;
    old.obstacle = std::move(obstacle);
    if (!old.obstacle.empty() && ++old.obstructed_checks == kChecksBeforeReport)
        log_.log(LogLevel::error, "cluster: the repair cannot finish: {}", old.obstacle);
}

RepairProcess::Members RepairProcess::members_of(
    const OldMember& old, const Members& others) const {
    // A later directory belongs to an ID that may have failed before it had restored anything.
    const OldMember* heir = nullptr;
    for (const OldMember& one : old_members_) {
        if (one.kept || one.finished || !cluster::is_same_node(one.id, old.id)) continue;
        heir = &one;
        if (!one.disposable) break;
    }
    const bool stands_in = &old == heir;
    Members members;
    for (const NodeId id : others) {
        const bool has_data =
            std::ranges::any_of(old_members_, [id](const OldMember& one) { return one.id == id; });
        if (id == old.id || (stands_in && !has_data && cluster::is_same_node(id, old.id)))
            members.push_back(id);
    }
    return members;
}

RepairView RepairProcess::view_of(NodeId old) const {
    return {topology_.node(), old, topology_.shards(), find_used_shards(topology_), host_.peers()};
}

std::string RepairProcess::check_members(OldMember& old, const Members& members) {
    const auto queues = durable_queues_of(topology_, members);
    const bool can_rescue = !old.unreadable && !old.disposable;
    if (!queues.empty() && can_rescue) {
        release_replicas(old, members);
        old.rescued ? take_over(old, queues) : rescue(old, queues);
        return {};
    }
    for (const NodeId member : members) {
        const std::string lost = describe_loss(topology_, {member});
        if (lost.empty()) continue;
        old.warned = true;
        release_replicas(old, members);
        return fmt::format(
            "some messages are not replicated, and only in {}: {}. Such queues are down until you "
            "run 'leveret ctl forget_cluster_node {}' and restore them from that directory as from "
            "a backup",
            old.directory.string(),
            lost,
            cluster::to_text(member));
    }
    const RepairView view = view_of(old.id);
    if (const std::set<NodeId> down = shards_without_majority(view); !down.empty()) {
        release_replicas(old, members);
        return fmt::format(
            "{} has no majority without the replica in {}. Start its other replicas, or delete it",
            name_a_queue_in(topology_, *down.begin()),
            old.directory.string());
    }
    // After the warning the operator may have deleted the queues in order to restore them.
    if (can_rescue && !old.warned)
        rescue_delayed(old);
    else if (!make_room(old, view))
        forget(members.front(), old.busy);
    return {};
}

void RepairProcess::remove_abandoned(const Members& others) {
    abandoned_problem_.clear();
    const NodeId self = topology_.node();
    const auto found = std::ranges::find_if(
        others, [self](NodeId id) { return cluster::is_other_identity(id, self); });
    if (found == others.end() || removes_abandoned_) return;
    const std::string lost = describe_loss(topology_, {*found});
    if (!lost.empty()) {
        abandoned_problem_ = fmt::format(
            "the data of this node's ID {0} is gone, and with it messages: {1}. 'leveret ctl "
            "forget_cluster_node {0}' accepts that",
            cluster::to_text(*found),
            lost);
    } else if (shards_without_majority(view_of({})).empty()) {
        forget(*found, removes_abandoned_);
    }
}

void RepairProcess::forget(NodeId member, bool& busy) {
    busy = true;
    host_.forget(member, [&busy] { busy = false; });
}

RepairHost::JobDone RepairProcess::begin_job(OldMember& old, std::function<void(bool)> done) {
    old.busy = true;
    return [this, &old, done = std::move(done)](RepairHost::JobResult result) {
        old.busy = false;
        if (!std::exchange(old.incomplete, result.incomplete) && result.incomplete)
            log_.log(
                LogLevel::error,
                "cluster: {} is damaged, so queues that are not replicated may have lost "
                "messages. 'leveret ctl discard_damaged_messages' accepts that and deletes "
                "the directory",
                old.directory.string());
        done(result.succeeded);
    };
}

void RepairProcess::rescue(OldMember& old, const std::vector<const QueueEntry*>& queues) {
    const auto note = [&old](bool succeeded) { (succeeded ? old.rescued : old.unreadable) = true; };
    host_.rescue(old.directory, queues, begin_job(old, note));
}

void RepairProcess::rescue_delayed(OldMember& old) {
    const auto note = [this, &old](bool succeeded) {
        (succeeded ? old.disposable : old.unreadable) = true;
        if (succeeded) (void)make_room(old, view_of(old.id));
    };
    host_.rescue_delayed(old.directory, begin_job(old, note));
}

void RepairProcess::take_over(OldMember& old, const std::vector<const QueueEntry*>& queues) {
    std::vector<MetadataCommand> commands;
    std::vector<storage::QueueUid> uids;
    for (std::size_t i = 0; i < std::min(queues.size(), kTakenOverAtOnce); ++i) {
        PutQueue moved = definition_of(*queues[i]);
        moved.home = topology_.node();
        commands.emplace_back(std::move(moved));
        uids.push_back(queues[i]->uid);
    }
    old.busy = true;
    host_.propose(std::move(commands), [this, &old, uids = std::move(uids)] {
        old.busy = false;
        for (const storage::QueueUid uid : uids) {
            const QueueEntry* const queue = topology_.find_entry(uid);
            if (!queue || queue->home != topology_.node()) continue;
            log_.log(
                LogLevel::info,
                "cluster: queue '{}' in vhost '{}' is restored from {}",
                queue->name,
                queue->vhost->name(),
                old.directory.string());
        }
    });
}

void RepairProcess::release_replicas(OldMember& old, const Members& members) {
    // New replicas must not take the space that the messages without another copy need.
    if (!has_room(old)) return;
    std::vector<MetadataCommand> commands;
    for (const auto& [shard, place] : topology_.shards()) {
        if (place.server == NodeId{} || place.staying_replicas() < 2) continue;
        for (const ShardPlace::Member& member : place.members) {
            if (member.part == ShardPart::keeps && std::ranges::count(members, member.id) > 0)
                commands.emplace_back(ChangeShard{shard, member.id, ShardPart::leaves});
        }
    }
    if (commands.empty() || std::exchange(old.releasing, true)) return;
    host_.propose(std::move(commands), [&old] { old.releasing = false; });
}

bool RepairProcess::has_room(const OldMember& old) const {
    const std::optional<std::uint64_t> free = host_.free_bytes(old.directory);
    return !host_.has_disk_alarm() && (!free || fits_beside(old.bytes, *free));
}

bool RepairProcess::make_room(OldMember& old, const RepairView& view) {
    if (!old.disposable || old.incomplete || old.bytes == 0) return false;
    if (has_room(old) || !is_held_by_others(view)) return false;
    old.bytes = 0;
    log_.log(
        LogLevel::warning,
        "cluster: the new replicas need the space of the old ones in {}. A majority has their "
        "messages, so they are deleted now",
        old.directory.string());
    host_.discard_messages(old.directory, begin_job(old, [](bool) {}));
    return true;
}

std::string RepairProcess::check_former_member(OldMember& old) {
    const std::filesystem::path& directory = old.directory;
    if (!old.disposable) {
        old.finished = true;
        if (!old.kept) host_.mark_as_kept(directory);
        log_.log(
            LogLevel::warning,
            "cluster: {} is kept, because it may hold messages that were not replicated. Delete "
            "it when you have restored them",
            directory.string());
        return {};
    }
    const RepairView view = view_of(old.id);
    if (old.incomplete || make_room(old, view) || !are_replicas_replaced(view)) return {};
    if (host_.is_copying()) return {};
    old.finished = true;
    host_.delete_directory(directory);
    return {};
}

}  // namespace lvt::broker
