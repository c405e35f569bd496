#include "broker/app/cluster/member_replacement.h"

#include "broker/core/topology/topology.h"
#include "storage/named_thread.h"

#include <algorithm>

namespace lvt::broker {
namespace {

/// Names one place where the node may have had durable messages that no other node has. Returns an
/// empty string if there is none.
std::string find_unreplicated(const Topology& topology, cluster::NodeId node) {
    std::string found;
    topology.for_each_entry([&](const QueueEntry& queue) {
        const bool only_replica =
            queue.shard != nullptr && queue.shard->has(node) &&
            std::ranges::none_of(queue.shard->members, [&](const ShardPlace::Member& member) {
                return member.id != node && member.part != ShardPart::left;
            });
        if (found.empty() && queue.persistent && (queue.home == node || only_replica))
            found = fmt::format("queue '{}' in vhost '{}'", queue.name, queue.vhost->name());
    });
    return found;
}

/// Delayed messages wait on the node that received them, and other nodes do not know of them.
bool has_delayed_exchange(const Topology& topology) {
    for (const auto& [vhost_name, vhost] : topology.vhosts())
        for (const auto& [name, exchange] : vhost->exchanges())
            if (exchange->delays && exchange->durable) return true;
    return false;
}

}  // namespace

MemberReplacement::MemberReplacement(
    const std::filesystem::path& data_dir, const Core& core, CoreThread& thread,
    ClusterServer& cluster, LogSink& log)
    : core_(core), thread_(thread), cluster_(cluster), log_(log) {
    Result<std::vector<SetAside>> found = list_set_aside(data_dir);
    if (found.has_error()) {
        log_.log(LogLevel::warning, "cluster: {}", found.error().message);
        return;
    }
    for (SetAside& data : *found) old_members_.push_back({std::move(data)});
}

MemberReplacement::~MemberReplacement() {
    for (std::thread& deletion : deletions_) deletion.join();
}

void MemberReplacement::check() {
    for (OldMember& old : old_members_) {
        if (old.finished || old.busy) continue;
        const ClusterStatus status = cluster_.status();
        if (status.removed) return;
        if (std::ranges::find(status.others, old.data.state.id) != status.others.end())
            check_member(old);
        else
            check_former_member(old);
    }
}

void MemberReplacement::check_member(OldMember& old) {
    const std::string id = cluster::to_text(old.data.state.id);
    const std::string unreplicated = find_unreplicated(core_.topology(), old.data.state.id);
    if (!unreplicated.empty()) {
        if (!std::exchange(old.warned, true))
            log_.log(
                LogLevel::error,
                "cluster: {} is not replicated, and its messages are only in {}. Such queues are "
                "down until you run 'leveret ctl forget_cluster_node {}' and restore them from "
                "that directory as from a backup",
                unreplicated,
                old.data.directory.string(),
                id);
        return release_replicas(old);
    }
    // After the warning the operator may have deleted the queues in order to restore them.
    old.disposable = !old.warned && !has_delayed_exchange(core_.topology());
    old.busy = true;
    cluster_.forget(id, [this, &old](const ClusterOutcome&) {
        thread_.loop().post([&old] { old.busy = false; });
    });
}

void MemberReplacement::release_replicas(OldMember& old) {
    ChangeDefinitions change;
    for (const auto& [shard, place] : core_.topology().shards()) {
        const ShardPlace::Member* const member = place.find(old.data.state.id);
        if (member != nullptr && member->part == ShardPart::keeps && place.keepers() > 1)
            change.commands.emplace_back(ChangeShard{shard, member->id, ShardPart::leaves});
    }
    if (change.commands.empty()) return;
    old.busy = true;
    thread_.administer(std::move(change), [&old](const AdminReply&) { old.busy = false; });
}

void MemberReplacement::check_former_member(OldMember& old) {
    if (!old.disposable) {
        old.finished = true;
        log_.log(
            LogLevel::warning,
            "cluster: {} is kept, because it may hold messages that were not replicated. Delete "
            "it when you have restored them",
            old.data.directory.string());
        return;
    }
    if (!are_replicas_complete(old.data.state.id)) return;
    old.finished = true;
    deletions_.push_back(named_thread("set-aside", [this, directory = old.data.directory] {
        std::error_code error;
        std::filesystem::remove_all(directory, error);
        log_.log(
            error ? LogLevel::warning : LogLevel::info,
            "cluster: the replicas are complete again; {} {}",
            directory.string(),
            error ? "cannot be deleted: " + error.message() : std::string("is deleted"));
    }));
}

bool MemberReplacement::are_replicas_complete(cluster::NodeId old) const {
    const cluster::NodeId self = core_.topology().node();
    for (const auto& [shard, place] : core_.topology().shards()) {
        if (place.find(old) == nullptr) continue;
        // The shard's leader reports the departure only after the other replicas have committed it.
        if (place.has(old) || place.keepers() < ShardPlace::kCopies) return false;
        if (place.has(self) && !place.find(self)->votes) return false;
    }
    return std::ranges::none_of(core_.shard_status(), &ShardStatus::is_behind);
}

}  // namespace lvt::broker
