// Opens the store, and handles a disk that hangs, damaged data, and clocks that differ between members.
#include "broker/app/application.h"
#include "broker/app/cluster/cluster_clock.h"
#include "broker/app/cluster/cluster_server.h"
#include "broker/app/cluster/member_replacement.h"
#include "broker/app/cluster/replica_guard.h"
#include "broker/app/node/durable_storage.h"
#include "broker/app/node/node_memory.h"
#include "broker/app/node/set_aside.h"
#include "broker/app/node/storage_watch.h"
#include "broker/core/context/message_clock.h"
#include "broker/core/topology/topology.h"
#include "storage/posix_fs.h"
#include "storage/store_copy.h"

#include <algorithm>
#include <chrono>

namespace lvt::broker {
namespace {

bool keeps_replicated_queue(const Topology& topology) {
    bool keeps = false;
    topology.for_each_entry([&](const QueueEntry& queue) {
        keeps = keeps || (queue.shard != nullptr && queue.shard->has(topology.node()));
    });
    return keeps;
}

}  // namespace

Result<void> Application::open_store() {
    storage::Lsn foreign;
    if (options_.memory) {
        store_ = options_.memory->store;
    } else if (!options_.config.data_dir.empty()) {
        budgets_.store.is_replica = cluster_ != nullptr;
        store_ = make_durable_store(budgets_.store, log_);
        storage::PosixFs fs;
        const auto copied = storage::StoreCopy::copied_up_to(fs, options_.config.data_dir);
        if (copied.has_error()) return copied.error();
        foreign = copied->value_or(storage::Lsn{});
    }
    storage::Lsn last;
    if (store_) {
        core_thread_->set_store(*store_);
        if (cluster_) core_->set_node(cluster_->node());
        const Result<storage::Lsn> found = store_->recover(core_->recovery(foreign));
        if (found.has_error()) return found.error();
        last = *found;
    }
    LVT_TRY(core_->finish_recovery(last, message_clock().now()));
    LVT_TRY(check_definitions());
    if (cluster_) LVT_TRY(cluster_->restore(core_->take_group_log()));
    if (store_) LVT_TRY(start_store(last));
    return {};
}

Result<void> Application::start_store(storage::Lsn recovered) {
    storage_watch_ = std::make_unique<StorageWatch>(*core_, *store_, log_);
    storage::StoreEvents events = core_thread_->store_events();
    if (cluster_) {
        const ClusterNode self = cluster_->node();
        guard_ = std::make_unique<ReplicaGuard>(self.id, self.starts, recovered.value());
        cluster_clock_ = std::make_unique<ClusterClock>();
        core_->hold_message_clock();
        events.on_fatal = [this](Error error) {
            if (error.kind == ErrorKind::corrupt && can_set_aside(options_.config.data_dir))
                rejoin(error.message);
            fail(std::move(error));
        };
    }
    return store_->start(std::move(events));
}

void Application::rejoin(const std::string& reason) {
    if (rejoins_.exchange(true)) return;
    if (const Result<void> marked = request_set_aside(options_.config.data_dir, reason);
        marked.has_error())
        return fail(marked.error());
    if (options_.on_rejoin_requested) return options_.on_rejoin_requested();
    fail({ErrorKind::corrupt, reason + ". The next start copies the data from the other members"});
}

void Application::check_storage() {
    if (!storage_watch_) return;
    const bool was_stalled = storage_watch_->is_stalled();
    storage_watch_->check(clock_.now().monotonic);
    if (was_stalled != storage_watch_->is_stalled()) broadcast_facts(true);
}

void Application::check_member() {
    check_storage();
    check_message_clock();
    if (joined_) (void)check_member_data();
}

bool Application::check_member_data() {
    const Milliseconds now = clock_.now().monotonic;
    const std::vector<PeerFacts> peers = peer_facts(cluster_->status());
    const StorageFindings& findings = core_->findings();
    for (; rollbacks_seen_ < findings.rolled_back.size(); ++rollbacks_seen_)
        guard_->note_rolled_back(findings.rolled_back[rollbacks_seen_], peers);
    // A smaller cluster has no majority without this node, and cannot replace it.
    if (peers.size() + 1 >= ShardPlace::kCopies) {
        const bool was_damaged = !guard_->damage().empty();
        guard_->observe(peers, now);
        if (!findings.damaged_replica.empty()) guard_->note_damage(findings.damaged_replica, now);
        const std::string damage = store_->health().damage;
        if (!was_damaged && !damage.empty() && keeps_replicated_queue(core_->topology()))
            guard_->note_damage(damage, now);
        if (!was_damaged && !guard_->damage().empty()) broadcast_facts(true);
    }
    if (storage_watch_->is_stalled() || watch_->alarm().disk || !guard_->damage().empty())
        hand_over_shards(peers);
    if (!guard_->can_be_replaced(peers, core_->topology().shards())) return rejoins_;
    if (guard_->is_announced(now)) rejoin(guard_->damage());
    return true;
}

void Application::hand_over_shards(const std::vector<PeerFacts>& peers) {
    const char* const reason = storage_watch_->is_stalled() ? "its disk does not complete writes"
                               : watch_->alarm().disk       ? "its disk is full"
                                                            : "its data is damaged";
    const Milliseconds now = clock_.now().monotonic;
    if (now < next_handover_) return;
    if (storage_watch_->is_stalled() && cluster_->status().leads_all_members) {
        const auto successor = std::ranges::find_if(
            peers, [](const PeerFacts& peer) { return peer.voter && has_healthy_disk(peer); });
        if (successor != peers.end()) cluster_->hand_over(successor->id);
    }
    for (const ShardStatus& shard : core_->shard_status()) {
        if (shard.state != cluster::GroupState::leader) continue;
        const auto leader =
            guard_->choose_leader(core_->topology().shards().at(shard.shard), peers);
        if (!leader) continue;
        next_handover_ = now + std::chrono::seconds(2);
        log_.log(
            LogLevel::warning,
            "cluster: this node transfers the leadership of shard {:016x} to node {:016x}, because "
            "{}",
            shard.shard.value(),
            leader->value(),
            reason);
        core_thread_->administer(HandOverShard{shard.shard, *leader}, [](const AdminReply&) {});
    }
}

void Application::check_message_clock() {
    // The nodes of a test kit share one clock.
    if (options_.kit) {
        clock_is_set_ = true;
        return;
    }
    const std::vector<PeerFacts> peers = peer_facts(cluster_->status());
    const bool hears_a_clock = std::ranges::any_of(peers, [](const PeerFacts& peer) {
        return peer.running && peer.facts && peer.facts->message_clock_ms != 0;
    });
    if (!clock_is_set_ && !hears_a_clock && !joined_) return;
    const Time now = clock_.now();
    const Milliseconds before = core_->message_time(now);
    const std::optional<Milliseconds> corrected = cluster_clock_->check(
        {now,
         before,
         now.monotonic - started_,
         [this] { return has_timed_messages(core_->topology()); }},
        peers);
    if (std::exchange(clock_is_set_, true) && !corrected) return;
    if (corrected) {
        log_.log(
            LogLevel::warning,
            "cluster: the clock for TTLs and delays is set by {:+} s to that of the other members",
            std::chrono::round<std::chrono::seconds>(*corrected - before).count());
    }
    core_->set_message_time(corrected.value_or(before), now);
    // The queues that have waited for the clock run at the end of a turn.
    core_thread_->call([](Core&, Time) {});
}

void Application::add_storage_facts(ToldFacts& facts) const {
    if (!guard_) return;
    const std::uint64_t stored = store_->health().durable.value();
    guard_->report(facts, opened_ ? std::optional(stored) : std::nullopt);
    facts.disk_stalled = storage_watch_->is_stalled();
    facts.is_copying = std::ranges::any_of(core_->shard_status(), &ShardStatus::is_behind);
    if (!clock_is_set_) return;
    facts.message_clock_ms = static_cast<std::uint64_t>(core_->message_time(clock_.now()).count());
    facts.message_clock_in_use = cluster_clock_->is_in_use();
}

void Application::add_storage_problems(NodeFacts& facts) const {
    if (!storage_watch_) return;
    std::vector<std::string>& problems = facts.storage_problems;
    problems = storage_watch_->problems();
    if (storage_watch_->is_stalled()) facts.cannot_serve = problems.front();
    if (guard_ && !guard_->damage().empty()) {
        problems.push_back(
            "this member will copy its data again when the others can do without it: " +
            guard_->damage());
    }
    if (replacement_) replacement_->add_problems(problems);
}

void Application::accept_lost_messages() {
    if (replacement_) replacement_->accept_loss();
}

}  // namespace lvt::broker
