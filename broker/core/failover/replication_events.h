// ReplicationEvents: forwards timers, Raft messages and the items of other nodes to the components
// of replicated queues. Only CoreState holds it.
#pragma once

#include "broker/core/failover/shard_leaders.h"
#include "broker/core/remote/ack_barriers.h"
#include "broker/core/remote/consumer_failover.h"
#include "broker/core/remote/detached_deliveries.h"
#include "broker/core/remote/leader_wait.h"
#include "broker/core/remote/publish_retries.h"
#include "broker/core/replication/shard_catch_up.h"
#include "broker/core/replication/shard_leftovers.h"
#include "broker/core/replication/shards.h"

#include <optional>

namespace lvt::broker {

struct ReplicationEvents {
    /// Handles newly applied entries of the metadata group's log.
    void on_definitions() {
        shards.on_definitions();
        leaders.note_members();
        leaders.look();
    }
    void on_group_message(cluster::Message message) {
        shards.receive(std::move(message));
        leaders.look();
    }

    // These functions handle the items that other nodes send about shards.
    Result<void> take(RemoteNode& peer, const PeerLeads& item) { return leaders.take(peer, item); }
    Result<void> take(RemoteNode& peer, const PeerAttached& item) {
        return leaders.take(peer, item), Result<void>();
    }
    Result<void> take(RemoteNode& peer, const PeerFollows& item) {
        if (shards.serves_in(item.shard)) peer.follows.insert(item.shard);
        return {};
    }
    Result<void> take(RemoteNode& peer, const PeerAckBarrier& item) {
        return ack_barriers.take(peer, item), Result<void>();
    }
    Result<void> take(RemoteNode& peer, const PeerAckBarrierDone& item) {
        return ack_barriers.take(peer, item), Result<void>();
    }
    Result<void> take(RemoteNode& peer, const PeerDetached& item) {
        if (peer.follows.contains(item.shard)) detached.take(peer.id, item);
        return {};
    }
    Result<void> take(RemoteNode& peer, const PeerAsksShard& item) {
        return catch_up.take(peer, item), Result<void>();
    }
    Result<void> take(RemoteNode& peer, PeerShardState& item) {
        if (catch_up.awaits(item)) return catch_up.take(peer, item);
        return leftovers.has_left(item.shard) ? leftovers.take(item) : Result<void>();
    }
    Result<void> take(RemoteNode& peer, const PeerAsksMessages& item) {
        return catch_up.take(peer, item), Result<void>();
    }
    Result<void> take(RemoteNode& peer, const PeerMessages& item) {
        return catch_up.take(peer, item);
    }

    void on_timer();
    std::optional<Milliseconds> next_deadline() const;

    Shards& shards;
    ShardCatchUp& catch_up;
    ShardLeftovers& leftovers;
    PublishRetries& retries;
    LeaderWait& leader_wait;
    DetachedDeliveries& detached;
    AckBarriers& ack_barriers;
    ConsumerFailover& consumer_failover;
    ShardLeaders& leaders;
};

}  // namespace lvt::broker
