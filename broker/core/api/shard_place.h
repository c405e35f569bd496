// ShardPlace: which nodes are replicas of a shard (see Shards), and which of them are leaving.
#pragma once

#include "cluster/raft/types.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <cstdint>
#include <vector>

namespace lvt::broker {

/// A node passes through these states of its membership in order. An operator can add a node that
/// has left again.
enum class ShardPart : std::uint8_t { keeps, leaves, left };

/// Clients wait this long for a shard leader. After that, the shard is treated as down.
inline constexpr Milliseconds kLeaderTimeout{10'000};

/// A node founds one shard. Once that has grown, it founds further shards for queues that migrate
/// to replication. Those have even IDs and all others have odd IDs. This rule is frozen.
constexpr bool is_further_shard(cluster::NodeId shard) { return shard.value() % 2 == 0; }

struct ShardPlace {
    struct Member {
        cluster::NodeId id;
        ShardPart part = ShardPart::keeps;
        /// The node was one of the shard's first members.
        bool founder = false;
        /// As far as this node knows, the member has all messages and counts for the majority.
        bool votes = founder;
        /// The name has the form "rabbit@host". It is empty for this node, and while it is unknown.
        Bytes name = {};
        bool online = false;
    };
    /// A shard has this many replicas, so it survives the loss of one.
    static constexpr std::size_t kCopies = 3;

    const Member* find(cluster::NodeId node) const;
    /// Returns true if the node is a replica, even one that is leaving.
    bool has(cluster::NodeId node) const;
    /// Returns the number of replicas that are not leaving.
    std::size_t staying_replicas() const;
    std::size_t voters() const;
    /// Returns true if `node` founded this shard, whose ID is `shard`, for its clients' queues. A
    /// repaired node inherits the shard that it founded under an earlier ID.
    bool is_default_of(cluster::NodeId node, cluster::NodeId shard) const;
    /// Returns false and changes nothing if the node has that state already, or may not enter it.
    bool change(cluster::NodeId node, ShardPart part);
    void set_server(cluster::NodeId node) {
        server = node;
        ++leader_changes;
    }
    /// Records the end of this leader's lease, which is 0 if it has none. Returns true if the lease
    /// has begun.
    bool note_lease(Milliseconds until, Milliseconds now);
    /// Returns true if this leader has its lease, or is in a short gap between two leases.
    bool has_recent_lease(Milliseconds now) const;

    /// The list includes the members that have left.
    std::vector<Member> members;
    /// This counts the shard's queues, without delay queues.
    std::size_t queues = 0;
    /// This is the shard's leader, or 0 if it has none.
    cluster::NodeId server;
    /// This counts how often `server` has changed in this process.
    std::uint64_t leader_changes = 0;
    /// If this node leads, no other node can lead before this monotonic time. A message that is
    /// delivered later might be delivered twice.
    Milliseconds leader_lease_until{0};
    /// This is the end of the last lease that this leader has learned of in time.
    Milliseconds last_lease_end{0};
    /// This node leads, and delivers nothing until the consumers of the previous leader attach.
    bool attaching = false;
};

}  // namespace lvt::broker
