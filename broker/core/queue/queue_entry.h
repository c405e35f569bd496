// QueueEntry: what every node of a cluster knows of a queue. Its messages and consumers are a Queue, which exists only where they are.
#pragma once

#include "broker/core/api/queue_settings.h"
#include "broker/core/api/shard_place.h"
#include "broker/core/queue/memory_share.h"
#include "cluster/raft/types.h"
#include "protocol/amqp/table.h"
#include "storage/types.h"

#include <memory>
#include <optional>
#include <vector>

namespace lvt::broker {

class Exchange;
class QueueRecord;
class VirtualHost;
struct Queue;
struct SessionState;

struct QueueEntry {
    QueueEntry();
    ~QueueEntry();
    QueueEntry(const QueueEntry&) = delete;
    QueueEntry& operator=(const QueueEntry&) = delete;

    storage::QueueUid uid;
    /// The node that has its messages and consumers, or the shard whose nodes have them; 0: the broker belongs to no cluster.
    cluster::NodeId home;
    /// Its home is a shard.
    bool replicated = false;
    /// Null: it is not replicated.
    const ShardPlace* shard = nullptr;
    /// The node that serves it: its home, or the one that leads its shard; 0: none does.
    cluster::NodeId server;
    VirtualHost* vhost = nullptr;
    Bytes name;
    /// The exchange whose delayed messages wait in this queue. It is null for other queues.
    Exchange* delays_for = nullptr;
    /// Durable and not exclusive: the queue itself survives a restart.
    bool persistent = false;
    bool durable = false;
    bool auto_delete = false;
    bool exclusive = false;
    amqp::Table arguments;
    /// Of its definition.
    MemoryShare memory;
    /// The merged definition of its policy and operator policy (keys without x-); empty: none.
    amqp::Table policy;
    /// Which ones they are; empty: none.
    Bytes policy_name;
    Bytes operator_policy_name;
    /// Of both; made anew when the policy changes.
    QueueSettings settings;

    /// Exclusive queues belong to a connection.
    SessionState* owner = nullptr;
    /// The cluster was asked to delete it.
    bool going = false;

    /// Exchanges with a binding to it, one entry a binding.
    std::vector<Exchange*> bound_from;
    /// Which routing saw it last: a queue gets one copy.
    std::uint64_t route_mark = 0;

    /// Null: it is served by another node.
    std::unique_ptr<Queue> here;
    /// Of a replicated queue that another node serves: what this one's disk has of it. Null: nothing.
    std::unique_ptr<QueueRecord> replica;
    /// The store may have retired messages of the queue since it last reclaimed their space.
    bool unreclaimed = false;

    /// The node that serves it, or the shard where none does.
    cluster::NodeId destination() const { return server.value() ? server : home; }
    /// What this node's disk has of it; null: nothing is kept here.
    const QueueRecord* record() const;
    /// If the record is empty and the queue is `unreclaimed`, clears that flag and returns the seq
    /// below which the store can drop everything.
    std::optional<storage::Seq> take_reclaimable();
};

}  // namespace lvt::broker
