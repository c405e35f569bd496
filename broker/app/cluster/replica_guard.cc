#include "broker/app/cluster/replica_guard.h"

#include "cluster/node/peer.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

namespace lvt::broker {
namespace {

/// A rollback needs a restart. In an older process, delayed messages are the likelier cause.
constexpr std::uint64_t kRollbackUptimeMaxMs = 120'000;
constexpr StoredCommit kProvenRollback{0, std::numeric_limits<std::uint64_t>::max()};

/// Returns true if the shard's other voters that are online are no majority.
bool depends_on(const ShardPlace& shard, cluster::NodeId node) {
    if (!shard.has(node)) return false;
    const auto others = std::ranges::count_if(shard.members, [&](const ShardPlace::Member& one) {
        return one.id != node && one.part != ShardPart::left && one.votes && one.online;
    });
    return 2 * static_cast<std::size_t>(others) <= shard.voters();
}

}  // namespace

bool has_healthy_disk(const PeerFacts& peer) {
    if (!peer.running || !peer.facts) return false;
    const ToldFacts& facts = *peer.facts;
    return !facts.disk_alarm && !facts.disk_stalled && !facts.is_damaged && !facts.is_copying;
}

void ReplicaGuard::observe(const Peers& peers, Milliseconds now) {
    std::erase_if(witnessed_, [&](const auto& one) {
        return std::ranges::find(peers, cluster::NodeId{one.first}, &PeerFacts::id) == peers.end();
    });
    for (const PeerFacts& peer : peers) {
        if (!peer.facts) continue;
        for (const auto& [id, commit] : peer.facts->commits) {
            if (id == peer.id.value() && commit.lsn > witnessed_[id].lsn) witnessed_[id] = commit;
            if (id != self_.value() || commit.start == start_ || commit.lsn <= recovered_) continue;
            note_damage(
                fmt::format(
                    "the data directory has been rolled back: node {} knows that this node had "
                    "stored more",
                    cluster::to_text(peer.id)),
                now);
        }
    }
}

void ReplicaGuard::note_damage(const std::string& reason, Milliseconds now) {
    if (!damage_.empty()) return;
    damage_ = reason;
    damaged_at_ = now;
}

void ReplicaGuard::note_rolled_back(cluster::NodeId follower, const Peers& peers) {
    const auto peer = std::ranges::find(peers, follower, &PeerFacts::id);
    if (peer == peers.end()) return;
    // A process reports no facts during its first seconds.
    if (!peer->facts || peer->facts->uptime_ms < kRollbackUptimeMaxMs)
        witnessed_[follower.value()] = kProvenRollback;
}

bool ReplicaGuard::can_be_replaced(const Peers& peers, const Shards& shards) const {
    if (damage_.empty() || std::ranges::none_of(peers, has_healthy_disk)) return false;
    std::size_t voters = 1;
    std::size_t working = 0;
    for (const PeerFacts& peer : peers) {
        if (peer.voter) ++voters;
        if (!peer.running || !peer.facts) continue;
        // Of several damaged members, the one with the lowest ID goes first.
        if (peer.facts->is_copying || (peer.facts->is_damaged && peer.id < self_)) return false;
        if (peer.voter && !peer.facts->disk_stalled) ++working;
    }
    return 2 * working > voters && std::ranges::none_of(shards, [&](const auto& one) {
               return depends_on(one.second, self_);
           });
}

std::optional<cluster::NodeId> ReplicaGuard::choose_leader(
    const ShardPlace& shard, const Peers& peers) {
    std::vector<cluster::NodeId> candidates;
    for (const PeerFacts& peer : peers) {
        const ShardPlace::Member* const member = shard.find(peer.id);
        if (member && member->part == ShardPart::keeps && member->votes && has_healthy_disk(peer))
            candidates.push_back(peer.id);
    }
    if (candidates.empty()) return std::nullopt;
    return candidates[rotation_++ % candidates.size()];
}

void ReplicaGuard::report(ToldFacts& facts, std::optional<std::uint64_t> stored) const {
    facts.is_damaged = !damage_.empty();
    facts.commits = witnessed_;
    if (stored) facts.commits[self_.value()] = {start_, *stored};
}

}  // namespace lvt::broker
