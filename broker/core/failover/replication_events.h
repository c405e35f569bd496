// Replication: the rooms of queues that several nodes keep, and what each event means to them.
#pragma once

#include "broker/core/failover/consumer_takeover.h"
#include "broker/core/failover/shard_leaders.h"
#include "broker/core/remote/ack_barriers.h"
#include "broker/core/remote/consumer_failover.h"
#include "broker/core/remote/detached_deliveries.h"
#include "broker/core/remote/leader_wait.h"
#include "broker/core/remote/publish_retries.h"
#include "broker/core/replication/late_acks.h"
#include "broker/core/replication/shard_catch_up.h"
#include "broker/core/replication/shard_leftovers.h"
#include "broker/core/replication/shards.h"

#include <optional>

namespace lvt::broker {

struct ReplicationEvents {
    ReplicationEvents(
        CoreContext& core, Paging& paging, QueueLogReader& reader, FlowControl& held,
        Definitions& definitions, Transactions& transactions, ClusterChanges& changes,
        QueueLimits& queue_limits, Settlement& settlement, Sessions& sessions, Peers& peers,
        ForwardedSessions& guests, BasicMethods& basic, RemoteMover& mover, RemoteQueues& remote,
        RemoteAnswers& answers, RemotePublishes& remote_publishes,
        ForwardedPublishes& forwarded_publishes)
        : awaited(core, held, sessions, peers, guests, *this),
          repeated(core, peers, remote_publishes, forwarded_publishes, sessions, shards),
          moving(core, sessions, remote),
          claims(core, paging, queue_limits, sessions, basic, *this),
          servers(
              core, shards, copies, definitions, transactions, changes, *this, sessions, peers,
              guests, basic, mover, answers),
          shards(core, reader, servers),
          copies(core, shards, reader),
          leftovers(core, peers, shards),
          late_acks(core, sessions, settlement),
          detached(core, paging, queue_limits, settlement, sessions, peers, late_acks),
          receipts(core, sessions, peers, remote_publishes, shards, late_acks, detached) {}

    /// The metadata group's log has come further.
    void on_definitions() {
        shards.on_definitions();
        servers.note_members();
        servers.look();
    }
    void on_group_message(cluster::Message message) {
        shards.receive(std::move(message));
        servers.look();
    }

    // What other nodes say of shards.
    Result<void> take(RemoteNode& peer, const PeerLeads& item) { return servers.take(peer, item); }
    Result<void> take(RemoteNode& peer, const PeerAttached& item) {
        return servers.take(peer, item), Result<void>();
    }
    Result<void> take(RemoteNode& peer, const PeerFollows& item) {
        if (shards.serves_in(item.shard)) peer.follows.insert(item.shard);
        return {};
    }
    Result<void> take(RemoteNode& peer, const PeerAckBarrier& item) {
        return receipts.take(peer, item), Result<void>();
    }
    Result<void> take(RemoteNode& peer, const PeerAckBarrierDone& item) {
        return receipts.take(peer, item), Result<void>();
    }
    Result<void> take(RemoteNode& peer, const PeerDetached& item) {
        if (peer.follows.contains(item.shard)) detached.take(peer.id, item);
        return {};
    }
    Result<void> take(RemoteNode& peer, const PeerAsksShard& item) {
        return copies.take(peer, item), Result<void>();
    }
    Result<void> take(RemoteNode& peer, PeerShardState& item) {
        if (copies.awaits(item)) return copies.take(peer, item);
        return leftovers.has_left(item.shard) ? leftovers.take(item) : Result<void>();
    }
    Result<void> take(RemoteNode& peer, const PeerAsksMessages& item) {
        return copies.take(peer, item), Result<void>();
    }
    Result<void> take(RemoteNode& peer, const PeerMessages& item) {
        return copies.take(peer, item);
    }

    void on_timer();
    std::optional<Milliseconds> next_deadline() const;

    LeaderWait awaited;
    PublishRetries repeated;
    ConsumerFailover moving;
    ConsumerTakeover claims;
    ShardLeaders servers;
    Shards shards;
    ShardCatchUp copies;
    ShardLeftovers leftovers;
    LateAcks late_acks;
    DetachedDeliveries detached;
    AckBarriers receipts;
};

}  // namespace lvt::broker
