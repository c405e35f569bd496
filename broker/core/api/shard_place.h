// ShardPlace: which nodes keep the queues of a shard (Shards), and which of them are to be relieved.
#pragma once

#include "cluster/raft/types.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <cstdint>
#include <vector>

namespace lvt::broker {

/// Of a node in a shard: from each to the next. Who has left may come back, where an operator wants it.
enum class ShardPart : std::uint8_t { keeps, leaves, left };

/// How long clients wait for somebody to serve a shard: what waits longer has no majority of its nodes.
inline constexpr Milliseconds kLeaderTimeout{10'000};

/// A node founds one shard, and further ones for queues that come to be replicated when that one has grown (queue_move_in.h). Their ids are even, all others
/// odd: frozen.
constexpr bool is_further_shard(cluster::NodeId shard) { return shard.value() % 2 == 0; }

struct ShardPlace {
    struct Member {
        cluster::NodeId id;
        ShardPart part = ShardPart::keeps;
        /// The shard began with it.
        bool founder = false;
        /// It has all messages, and counts for the majority; as far as this node knows.
        bool votes = founder;
        /// "rabbit@h"; empty: this node's, or unknown so far.
        Bytes name = {};
        bool online = false;
    };
    /// How many nodes keep a shard: one of them may be lost.
    static constexpr std::size_t kCopies = 3;

    const Member* find(cluster::NodeId node) const;
    /// It keeps the shard, if only until others do.
    bool has(cluster::NodeId node) const;
    /// Those that keep it and are to go on.
    std::size_t keepers() const;
    std::size_t voters() const;
    /// Returns true if `node` founded this shard, whose ID is `shard`, for the queues of its clients.
    bool is_default_of(cluster::NodeId node, cluster::NodeId shard) const {
        return members.front().id == node && has(node) && !is_further_shard(shard);
    }
    /// False, and nothing changes: it is so already, or must not be.
    bool change(cluster::NodeId node, ShardPart part);

    /// All that ever were.
    std::vector<Member> members;
    /// The number of its queues, without delay queues.
    std::size_t queues = 0;
    /// The node that serves its queues; 0: none does.
    cluster::NodeId server;
    /// Where that is this node: monotonic; no other one serves them before. What were handed out later might be handed out twice.
    Milliseconds surely_until{0};
    /// ... and consumers that were at another one are on their way to here.
    bool attaching = false;
};

}  // namespace lvt::broker
