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
        leaders.apply_leaders();
    }
    void on_group_message(cluster::Message message) {
        shards.receive(std::move(message));
        leaders.apply_leaders();
    }

    // These functions handle the items that other nodes send about shards.
    Result<void> handle(RemoteNode& peer, const PeerLeads& item) {
        return leaders.handle(peer, item);
    }
    Result<void> handle(RemoteNode& peer, const PeerAttached& item) {
        return leaders.handle(peer, item), Result<void>();
    }
    Result<void> handle(RemoteNode& peer, const PeerFollows& item) {
        if (shards.leading_term(item.shard)) peer.follows.insert(item.shard);
        return {};
    }
    Result<void> handle(RemoteNode& peer, const PeerAckBarrier& item) {
        return ack_barriers.handle(peer, item), Result<void>();
    }
    Result<void> handle(RemoteNode& peer, const PeerAckBarrierDone& item) {
        return ack_barriers.handle(peer, item), Result<void>();
    }
    Result<void> handle(RemoteNode& peer, const PeerDetached& item) {
        if (peer.follows.contains(item.shard)) detached.handle(peer.id, item);
        return {};
    }
    Result<void> handle(RemoteNode& peer, const PeerAsksShard& item) {
        return catch_up.handle(peer, item), Result<void>();
    }
    Result<void> handle(RemoteNode& peer, PeerShardState& item) {
        if (catch_up.awaits(item)) return catch_up.handle(peer, item);
        return leftovers.has_left(item.shard) ? leftovers.handle(item) : Result<void>();
    }
    Result<void> handle(RemoteNode& peer, const PeerAsksMessages& item) {
        return catch_up.handle(peer, item), Result<void>();
    }
    Result<void> handle(RemoteNode& peer, const PeerMessages& item) {
        return catch_up.handle(peer, item);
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
