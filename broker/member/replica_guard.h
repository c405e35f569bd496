// ReplicaGuard decides what a member does about its own disk while it runs: when it hands its
// shards to other leaders, and when it sets its data aside and rejoins as a new member.
//
// It also detects rollbacks. Every member reports the last commit that it has stored, and the
// others remember it. A member that starts with fewer commits has been rolled back.
#pragma once

#include "broker/core/api/shard_place.h"
#include "broker/core/api/shard_status.h"
#include "broker/member/peer_facts.h"
#include "protocol/base/clock.h"

#include <map>
#include <optional>
#include <set>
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

    /// The member announces its departure for this long, so that two members never leave together.
    static constexpr Milliseconds kAnnouncement{3000};
    /// This stands for the metadata group among the shards that have diverged.
    static constexpr cluster::NodeId kDefinitions{0};

    /// `start` is the start number of this process, and `recovered` the last commit that it found.
    ReplicaGuard(cluster::NodeId self, std::uint64_t start, std::uint64_t recovered)
        : self_(self), start_(start), recovered_(recovered) {}

    /// Remembers the peers' commits, and compares what they remember of this member.
    void observe(const Peers& peers, Milliseconds now);
    /// Records that this member's data cannot be trusted. The first reason counts.
    void note_damage(const std::string& reason, Milliseconds now);
    /// Records that a shard's log contradicts this member's replica.
    void note_diverged(cluster::NodeId shard);
    /// Records which shards have a queue or a delay queue. Until then, all are assumed to.
    void note_used(std::set<cluster::NodeId> shards) { used_shards_ = std::move(shards); }
    /// Records that a follower has rejected entries which it had acknowledged.
    void note_rolled_back(cluster::NodeId follower, const Peers& peers);

    /// Returns why the member has to be replaced, or an empty string.
    const std::string& damage() const { return damage_; }
    /// Returns true if another ID of this node is a member.
    bool has_other_identity(const Peers& peers) const;
    /// Returns true if this member or a peer is damaged. Only then does note_used() matter.
    bool sees_damage(const Peers& peers) const;
    /// Returns true if the member is damaged, and the others can continue and supply a new copy.
    bool can_be_replaced(const Peers& peers, const Shards& shards) const;
    /// Decides the same for a member whose definitions have diverged. It has no streams, and does
    /// not learn of new members or replicas, so it also accepts the judgement of its peers.
    bool can_be_replaced_unjoined(const Peers& peers, const Shards& shards) const;
    /// Returns that judgement: the damaged peers that none of this member's shards needs.
    std::vector<std::uint64_t> find_dispensable(const Peers& peers, const Shards& shards) const;
    /// Returns the shards in which this member votes and has every message. The caller must know
    /// of no unreadable data.
    std::vector<std::uint64_t> find_complete(
        const std::vector<ShardStatus>& replicas, const Shards& shards, Milliseconds now) const;
    /// Announces or withdraws this member's departure, as can_be_replaced() has decided. Returns
    /// true if it is time to leave.
    bool take_turn(bool can_leave, const Peers& peers, Milliseconds now);
    /// Returns a member that can lead the shard better than this one. Successive calls rotate.
    std::optional<cluster::NodeId> choose_leader(const ShardPlace& shard, const Peers& peers);

    /// Adds this member's part to its facts. `stored` must be nothing until observe() has run
    /// after the start, because the peers would overwrite what they remember.
    void report(ToldFacts& facts, std::optional<std::uint64_t> stored) const;

private:
    /// Returns true if the node has a working replica, and the others are no majority without it.
    bool is_needed(cluster::NodeId node, const Peers& peers, const Shards& shards) const;
    /// Returns true if the replica helps the shard to a majority that can supply a new copy.
    bool is_reliable(
        const ShardPlace::Member& replica, cluster::NodeId shard, const Peers& peers) const;
    bool is_unused(cluster::NodeId shard) const {
        return used_shards_ && !used_shards_->contains(shard);
    }
    bool has_diverged(cluster::NodeId node, cluster::NodeId shard, const Peers& peers) const;

    const cluster::NodeId self_;
    const std::uint64_t start_;
    const std::uint64_t recovered_;
    /// The highest commit of each peer that this process has seen.
    std::map<std::uint64_t, StoredCommit> witnessed_;
    std::string damage_;
    std::vector<std::uint64_t> diverged_shards_;
    std::optional<std::set<cluster::NodeId>> used_shards_;
    Milliseconds damaged_at_{0};
    std::optional<Milliseconds> leaving_since_;
    std::size_t rotation_ = 0;
};

}  // namespace lvt::broker
