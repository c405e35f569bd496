// How a member handles a disk that hangs, damaged data, and clocks that differ between members.
#include "broker/core/context/message_clock.h"
#include "broker/core/topology/topology.h"
#include "broker/management/views/quorum_critical.h"
#include "broker/member/cluster_member.h"
#include "broker/node/set_aside.h"
#include "cluster/node/lineage.h"

#include <algorithm>
#include <chrono>

namespace lvt::broker {
namespace {

constexpr const char* kDivergedDefinitions =
    "this node has applied definitions that the cluster's log contradicts, as after a restore of "
    "the other members from older snapshots";

bool keeps_replicated_queue(const Topology& topology) {
    bool keeps = false;
    topology.for_each_entry([&](const QueueEntry& queue) {
        keeps = keeps || (queue.shard != nullptr && queue.shard->has(topology.node()));
    });
    return keeps;
}

/// Returns why the cluster keeps this node from serving its clients, or an empty string.
std::string cluster_obstacle(
    const ClusterStatus& cluster, const Topology& topology, bool has_begun_run) {
    if (cluster.removed) return "this node was removed from its cluster";
    if (cluster.cluster_id.empty()) return "this node has not joined a cluster yet";
    if (cluster.leader.empty())
        return "this node does not reach a majority of its cluster, or the cluster's leader";
    if (reaches_no_queue_leader(topology))
        return "this node does not reach the leader of any replicated queue";
    if (!has_begun_run) return "this node is starting, and waits for the other members";
    return {};
}

/// A node that returns with an empty disk is a new member. Its predecessor keeps its vote and its
/// replicas, because only an operator knows whether the old disk may come back. An earlier
/// identity of this node is no predecessor, because the repair removes it.
void add_predecessors(
    const ClusterStatus& cluster, cluster::NodeId self_id, std::vector<std::string>& problems) {
    const auto self = std::ranges::find(cluster.nodes, cluster.self_id, &ClusterStatus::Node::id);
    if (self == cluster.nodes.end()) return;
    for (const cluster::NodeId id : cluster.others) {
        const auto node =
            std::ranges::find(cluster.nodes, cluster::to_text(id), &ClusterStatus::Node::id);
        if (node == cluster.nodes.end() || node->running) continue;
        if (node->name != self->name && node->address != self->address) continue;
        if (cluster::is_other_identity(id, self_id)) continue;
        problems.push_back(
            fmt::format(
                "this node has replaced member {0} without its data, and gets that member's "
                "replicas only after 'leveret ctl forget_cluster_node {0}'",
                node->id));
    }
}

}  // namespace

void ClusterMember::rejoin(const std::string& reason, bool is_incomplete) {
    if (rejoins_.exchange(true)) return;
    if (const Result<void> marked = request_set_aside(node_.config.data_dir, reason, is_incomplete);
        marked.has_error())
        return node_.fail(marked.error());
    if (node_.options.on_rejoin_requested) return node_.options.on_rejoin_requested();
    node_.fail(
        {ErrorKind::corrupt, reason + ". The next start copies the data from the other members"});
}

void ClusterMember::check_storage() {
    const bool was_stalled = node_.storage_watch->is_stalled();
    node_.storage_watch->check(node_.clock.now().monotonic);
    if (was_stalled != node_.storage_watch->is_stalled()) broadcast_facts(true);
}

bool ClusterMember::check_data() {
    const Milliseconds now = node_.clock.now().monotonic;
    const ClusterStatus status = server_->status();
    const std::vector<PeerFacts> peers = peer_facts(status);
    const StorageFindings& findings = core_.findings();
    for (; rollbacks_seen_ < findings.rolled_back.size(); ++rollbacks_seen_)
        guard_->note_rolled_back(findings.rolled_back[rollbacks_seen_], peers);
    // Another leader exists only if the cluster has grown since this data was copied.
    if (status.has_diverged && peers.empty()) {
        // No other node has the messages that this one has confirmed alone.
        // It may have done so before its last start.
        bool has_messages = core_.counters().disk_writes > 0;
        core_.topology().for_each_entry([&](const QueueEntry& queue) {
            has_messages = has_messages || (queue.record() && queue.record()->count() > 0);
        });
        rejoin(kDivergedDefinitions, has_messages);
        return true;
    }
    // A smaller cluster has no majority without this node, and cannot replace it.
    if (peers.size() + 1 >= ShardPlace::kCopies) {
        const bool was_damaged = !guard_->damage().empty();
        guard_->observe(peers, now);
        for (const ShardStatus& shard : core_.shard_status())
            if (shard.has_diverged) guard_->note_diverged(shard.shard);
        if (status.has_diverged) {
            guard_->note_diverged(ReplicaGuard::kDefinitions);
            guard_->note_damage(kDivergedDefinitions, now);
        }
        if (guard_->has_other_identity(peers) && predates_repair(core_.topology()))
            guard_->note_damage("the data directory is older than the last repair", now);
        if (!findings.damaged_replica.empty()) guard_->note_damage(findings.damaged_replica, now);
        const std::string damage = node_.store->health().damage;
        if (!was_damaged && !damage.empty() && keeps_replicated_queue(core_.topology()))
            guard_->note_damage(damage, now);
        if (!was_damaged && !guard_->damage().empty()) broadcast_facts(true);
    }
    if (node_.storage_watch->is_stalled() || node_.watch->alarm().disk || !guard_->damage().empty())
        hand_over_shards(peers);
    const ReplicaGuard::Shards& shards = core_.topology().shards();
    if (has_joined_ && guard_->sees_damage(peers))
        guard_->note_used(find_used_shards(core_.topology()));
    const bool can_leave = has_joined_ ? guard_->can_be_replaced(peers, shards)
                                       : guard_->can_be_replaced_unjoined(peers, shards);
    if (guard_->take_turn(can_leave, peers, now)) rejoin(guard_->damage());
    return can_leave || rejoins_;
}

void ClusterMember::hand_over_shards(const std::vector<PeerFacts>& peers) {
    const char* const reason = node_.storage_watch->is_stalled()
                                   ? "its disk does not complete writes"
                               : node_.watch->alarm().disk ? "its disk is full"
                                                           : "its data is damaged";
    const Milliseconds now = node_.clock.now().monotonic;
    if (now < next_handover_) return;
    if (node_.storage_watch->is_stalled() && server_->status().leads_all_members) {
        const auto successor = std::ranges::find_if(
            peers, [](const PeerFacts& peer) { return peer.voter && has_healthy_disk(peer); });
        if (successor != peers.end()) server_->hand_over(successor->id);
    }
    for (const ShardStatus& shard : core_.shard_status()) {
        if (shard.state != cluster::GroupState::leader) continue;
        const auto leader = guard_->choose_leader(core_.topology().shards().at(shard.shard), peers);
        if (!leader) continue;
        next_handover_ = now + std::chrono::seconds(2);
        node_.log.log(
            LogLevel::warning,
            "cluster: this node transfers the leadership of shard {:016x} to node {:016x}, because "
            "{}",
            shard.shard.value(),
            leader->value(),
            reason);
        thread_.administer(HandOverShard{shard.shard, *leader}, [](const AdminReply&) {});
    }
}

void ClusterMember::check_message_clock() {
    // The nodes of a test broker share one clock.
    if (node_.options.message_clock) {
        clock_is_set_ = true;
        return;
    }
    const std::vector<PeerFacts> peers = peer_facts(server_->status());
    const bool hears_a_clock = std::ranges::any_of(peers, [](const PeerFacts& peer) {
        return peer.running && peer.facts && peer.facts->message_clock_ms != 0;
    });
    if (!clock_is_set_ && !hears_a_clock && !has_joined_) return;
    const Time now = node_.clock.now();
    const Milliseconds before = core_.message_time(now);
    const std::optional<Milliseconds> corrected = cluster_clock_.check(
        {now,
         before,
         now.monotonic - node_.started,
         [this] { return has_timed_messages(core_.topology()); }},
        peers);
    if (std::exchange(clock_is_set_, true) && !corrected) return;
    if (corrected) {
        node_.log.log(
            LogLevel::warning,
            "cluster: the clock for TTLs and delays is set by {:+} s to that of the other members",
            std::chrono::round<std::chrono::seconds>(*corrected - before).count());
    }
    core_.set_message_time(corrected.value_or(before), now);
    // The queues that have waited for the clock run at the end of a turn.
    thread_.call([](Core&, Time) {});
}

void ClusterMember::check_repair() {
    if (!has_joined_) return;
    const bool was_under_way = replacement_->is_under_way();
    replacement_->check();
    if (was_under_way != replacement_->is_under_way()) report_alarm(node_.watch->alarm());
}

void ClusterMember::report_alarm(AlarmState alarm) {
    alarm.disk_is_local = alarm.disk && replacement_->is_under_way();
    thread_.call([alarm](Core& core, Time now) { core.on_alarm(alarm, now); });
}

SkewWatch::Readings ClusterMember::peer_clocks() const {
    SkewWatch::Readings readings;
    const ClusterStatus status = server_->status();
    for (const ClusterStatus::Node& node : status.nodes) {
        if (node.id == status.self_id || !node.running) continue;
        const std::optional<ToldFacts> facts = decode_node_facts(node.facts);
        if (facts && facts->clock_ms != 0)
            readings[node.name] = Milliseconds(static_cast<std::int64_t>(facts->clock_ms));
    }
    return readings;
}

void ClusterMember::broadcast_facts(bool at_once) {
    ToldFacts facts = hooks_.facts();
    const ClusterStatus status = server_->status();
    for (const cluster::NodeId id : status.links) facts.links.push_back(id.value());
    const std::uint64_t stored = node_.store->health().durable.value();
    guard_->report(facts, node_.has_opened ? std::optional(stored) : std::nullopt);
    if (has_joined_)
        facts.dispensable = guard_->find_dispensable(peer_facts(status), core_.topology().shards());
    facts.disk_stalled = node_.storage_watch->is_stalled();
    const std::vector<ShardStatus> replicas = core_.shard_status();
    facts.is_copying = std::ranges::any_of(replicas, &ShardStatus::is_behind);
    const bool is_readable =
        node_.store->health().damage.empty() && core_.findings().damaged_queues.empty();
    if ((has_joined_ || status.has_diverged) && is_readable)
        facts.complete_shards =
            guard_->find_complete(replicas, core_.topology().shards(), node_.clock.now().monotonic);
    if (clock_is_set_) {
        const Milliseconds time = core_.message_time(node_.clock.now());
        facts.message_clock_ms = static_cast<std::uint64_t>(time.count());
        facts.message_clock_in_use = cluster_clock_.is_in_use();
    }
    server_->set_facts(encode_node_facts(facts), at_once);
}

void ClusterMember::describe(NodeFacts& facts) const {
    if (!guard_->damage().empty()) {
        facts.storage_problems.push_back(
            "this member will copy its data again when the others can do without it: " +
            guard_->damage());
    }
    replacement_->add_problems(facts.storage_problems);
    const ClusterStatus status = server_->status();
    add_predecessors(status, core_.topology().node(), facts.storage_problems);
    facts.cannot_serve = cluster_obstacle(status, core_.topology(), has_begun_run_);
}

}  // namespace lvt::broker
