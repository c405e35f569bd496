// ReplicaGuard decides what a member does about its own disk while it runs: when it hands its
// shards to other leaders, and when it sets its data aside and rejoins as a new member.
//
// It also detects rollbacks. Every member reports the last commit that it has stored, and the
// others remember it. A member that starts with fewer commits has been rolled back.
#pragma once

#include "broker/app/cluster/peer_facts.h"
#include "broker/core/api/shard_place.h"
#include "protocol/base/clock.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// Returns true if the peer runs, has complete replicas, and reports no trouble with its disk.
[[nodiscard]] bool has_healthy_disk(const PeerFacts& peer);

/// It does no I/O. The caller carries out its decisions.
class ReplicaGuard {
public:
    using Shards = std::map<cluster::NodeId, ShardPlace>;
    using Peers = std::vector<PeerFacts>;

    /// The member announces its damage for this long, so that two members never leave together.
    static constexpr Milliseconds kAnnouncement{3000};

    /// `start` is the start number of this process, and `recovered` the last commit that it found.
    ReplicaGuard(cluster::NodeId self, std::uint64_t start, std::uint64_t recovered)
        : self_(self), start_(start), recovered_(recovered) {}

    /// Remembers the peers' commits, and compares what they remember of this member.
    void observe(const Peers& peers, Milliseconds now);
    /// Records that this member's data cannot be trusted. The first reason counts.
    void note_damage(const std::string& reason, Milliseconds now);
    /// Records that a follower has rejected entries which it had acknowledged.
    void note_rolled_back(cluster::NodeId follower, const Peers& peers);

    /// Returns why the member has to be replaced, or an empty string.
    const std::string& damage() const { return damage_; }
    /// Returns true if the member is damaged, and the others can continue and supply a new copy.
    bool can_be_replaced(const Peers& peers, const Shards& shards) const;
    /// Returns true if can_be_replaced() may be acted on.
    bool is_announced(Milliseconds now) const { return now >= damaged_at_ + kAnnouncement; }
    /// Returns a member with a healthy disk that can lead the shard. Successive calls rotate.
    std::optional<cluster::NodeId> choose_leader(const ShardPlace& shard, const Peers& peers);

    /// Adds this member's part to its facts. `stored` must be nothing until observe() has run
    /// after the start, because the peers would overwrite what they remember.
    void report(ToldFacts& facts, std::optional<std::uint64_t> stored) const;

private:
    const cluster::NodeId self_;
    const std::uint64_t start_;
    const std::uint64_t recovered_;
    /// The highest commit of each peer that this process has seen.
    std::map<std::uint64_t, StoredCommit> witnessed_;
    std::string damage_;
    Milliseconds damaged_at_{0};
    std::size_t rotation_ = 0;
};

}  // namespace lvt::broker
