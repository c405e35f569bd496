#include "broker/app/cluster/member_replacement.h"

#include "broker/app/cluster/peer_facts.h"
#include "broker/app/node/queue_rescue.h"
#include "broker/core/queue/queue_record.h"
#include "broker/core/topology/topology.h"
#include "storage/named_thread.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>

namespace lvt::broker {
namespace {

/// A change of definitions has a limited size.
constexpr std::size_t kTakenOverAtOnce = 1000;

std::vector<const QueueEntry*> durable_queues_of(const Topology& topology, cluster::NodeId node) {
    std::vector<const QueueEntry*> queues;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (queue.persistent && queue.home == node && queue.delays_for == nullptr)
            queues.push_back(&queue);
    });
    return queues;
}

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

std::vector<DelayingExchange> durable_delaying_exchanges(const Topology& topology) {
    std::vector<DelayingExchange> found;
    for (const auto& [vhost_name, vhost] : topology.vhosts()) {
        for (const auto& [name, exchange] : vhost->exchanges()) {
            if (!exchange->delays || !exchange->durable) continue;
            const storage::QueueUid replicated =
                exchange->replicates_delays() ? exchange->delay_queue()->uid : storage::QueueUid{};
            found.push_back({vhost_name, name, replicated});
        }
    }
    return found;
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
    for (SetAside& data : *found) {
        const bool disposable = has_mark(data.directory, SetAsideMark::disposable);
        const bool incomplete = has_mark(data.directory, SetAsideMark::incomplete);
        old_members_.push_back({std::move(data), disposable, incomplete});
    }
}

MemberReplacement::~MemberReplacement() {
    stopping_ = true;
    for (std::thread& thread : threads_) thread.join();
}

void MemberReplacement::add_problems(std::vector<std::string>& problems) const {
    for (const OldMember& old : old_members_) {
        const std::string directory = old.data.directory.string();
        if (!has_joined_) {
            problems.push_back(fmt::format(
                "damaged data is set aside in {}, and the node waits for a majority of its cluster",
                directory));
        } else if (old.incomplete) {
            problems.push_back(fmt::format(
                "queues that are not replicated may have lost messages with the data in {}",
                directory));
        } else if (old.warned && !old.finished) {
            problems.push_back(fmt::format("queues are down, and their data is in {}", directory));
        }
    }
}

void MemberReplacement::accept_loss() {
    for (OldMember& old : old_members_)
        if (std::exchange(old.incomplete, false))
            remove_mark(old.data.directory, SetAsideMark::incomplete);
}

void MemberReplacement::check() {
    has_joined_ = true;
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
    const auto queues = durable_queues_of(core_.topology(), old.data.state.id);
    if (!queues.empty() && !old.unreadable && core_.topology().supports(FeatureLevel::v0_3)) {
        release_replicas(old);
        return old.rescued ? take_over(old, queues) : rescue(old, queues);
    }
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
    if (!old.disposable && !old.warned && !std::exchange(old.searched, true)) return search(old);
    old.busy = true;
    cluster_.forget(id, [this, &old](const ClusterOutcome&) {
        thread_.loop().post([&old] { old.busy = false; });
    });
}

void MemberReplacement::search(OldMember& old) {
    old.busy = true;
    const auto exchanges = durable_delaying_exchanges(core_.topology());
    threads_.push_back(named_thread("set-aside", [this, &old, exchanges] {
        const std::filesystem::path& directory = old.data.directory;
        const auto found = find_private_delays(directory, exchanges, log_);
        if (found)
            log_.log(
                LogLevel::error,
                "cluster: delayed messages of exchange '{}' in vhost '{}' may be only in {}",
                found->name,
                found->vhost,
                directory.string());
        // Without the mark, a restart only keeps the directory.
        if (!found) (void)put_mark(directory, SetAsideMark::disposable);
        if (stopping_) return;
        thread_.loop().post([this, &old, disposable = !found] {
            old.disposable = disposable;
            old.busy = false;
            check();
        });
    }));
}

void MemberReplacement::rescue(OldMember& old, const std::vector<const QueueEntry*>& queues) {
    QueueRescue rescue{old.data.directory, {}, [this](Bytes payload) {
                           return store_rescued(std::move(payload));
                       }};
    for (const QueueEntry* const queue : queues)
        rescue.queues.push_back({queue->uid, queue->record() ? queue->record()->next_seq() : 1});
    old.busy = true;
    threads_.push_back(named_thread("set-aside", [this, &old, rescue = std::move(rescue)] {
        const Result<void> result = rescue_queues(rescue, log_);
        if (!stopping_) thread_.loop().post([this, &old, result] { on_rescued(old, result); });
    }));
}

bool MemberReplacement::store_rescued(Bytes payload) {
    const auto stored = std::make_shared<std::promise<bool>>();
    std::future<bool> reply = stored->get_future();
    auto request = std::make_shared<RestoreMessages>(RestoreMessages{std::move(payload)});
    thread_.loop().post([this, stored, request] {
        thread_.administer(std::move(*request), [stored](const AdminReply& answer) {
            stored->set_value(answer.outcome == AdminOutcome::done);
        });
    });
    // A core that has stopped never replies.
    while (reply.wait_for(std::chrono::milliseconds(100)) != std::future_status::ready)
        if (stopping_) return false;
    return reply.get();
}

void MemberReplacement::on_rescued(OldMember& old, const Result<void>& result) {
    old.busy = false;
    old.rescued = result.has_value();
    old.unreadable = result.has_error();
    const std::string directory = old.data.directory.string();
    if (result.has_error())
        log_.log(LogLevel::error, "cluster: cannot read {}: {}", directory, result.error().message);
    old.incomplete = has_mark(old.data.directory, SetAsideMark::incomplete);
    if (!old.rescued || !old.incomplete) return;
    log_.log(
        LogLevel::error,
        "cluster: {} is damaged, so queues that are not replicated may have lost messages. "
        "'leveret "
        "ctl discard_damaged_messages' accepts that and deletes the directory",
        directory);
}

void MemberReplacement::take_over(OldMember& old, const std::vector<const QueueEntry*>& queues) {
    ChangeDefinitions change;
    for (std::size_t i = 0; i < std::min(queues.size(), kTakenOverAtOnce); ++i) {
        PutQueue moved = definition_of(*queues[i]);
        moved.home = core_.topology().node();
        log_.log(
            LogLevel::info,
            "cluster: queue '{}' in vhost '{}' is restored from {}",
            moved.name,
            moved.vhost,
            old.data.directory.string());
        change.commands.emplace_back(std::move(moved));
    }
    old.busy = true;
    thread_.administer(std::move(change), [&old](const AdminReply&) { old.busy = false; });
}

void MemberReplacement::release_replicas(OldMember& old) {
    ChangeDefinitions change;
    for (const auto& [shard, place] : core_.topology().shards()) {
        const ShardPlace::Member* const member = place.find(old.data.state.id);
        if (member != nullptr && member->part == ShardPart::keeps && place.staying_replicas() > 1)
            change.commands.emplace_back(ChangeShard{shard, member->id, ShardPart::leaves});
    }
    if (change.commands.empty() || std::exchange(old.releasing, true)) return;
    thread_.administer(std::move(change), [&old](const AdminReply&) { old.releasing = false; });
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
    if (old.incomplete || !are_replicas_complete(old.data.state.id)) return;
    old.finished = true;
    threads_.push_back(named_thread("set-aside", [this, directory = old.data.directory] {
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
        if (place.has(old) || place.staying_replicas() < ShardPlace::kCopies) return false;
        // Only an active leader is known to have every message.
        if (place.server == cluster::NodeId{}) return false;
        if (place.has(self) && !place.find(self)->votes) return false;
    }
    // The old data may be the only copy of what another member cannot read.
    for (const PeerFacts& peer : peer_facts(cluster_.status()))
        if (peer.facts && (peer.facts->is_damaged || peer.facts->is_copying)) return false;
    return std::ranges::none_of(core_.shard_status(), &ShardStatus::is_behind);
}

}  // namespace lvt::broker
