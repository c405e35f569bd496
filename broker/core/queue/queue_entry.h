// QueueEntry: what every node of a cluster knows about a queue. The messages and consumers are in a
// Queue, which exists only on the owner or leader.
#pragma once

#include "broker/core/api/queue_role.h"
#include "broker/core/api/queue_settings.h"
#include "broker/core/api/shard_place.h"
#include "broker/core/queue/id_accounts.h"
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
    /// This is the queue's owner, or its shard if it is replicated. It is 0 outside a cluster.
    cluster::NodeId home;
    /// The queue belongs to a shard.
    bool replicated = false;
    /// It is null if the queue is not replicated.
    const ShardPlace* shard = nullptr;
    /// This is the queue's owner or the leader of its shard. It is 0 if the shard has no leader.
    cluster::NodeId server;
    VirtualHost* vhost = nullptr;
    Bytes name;
    /// The delayed messages of this exchange wait in the queue. It is null for other queues.
    Exchange* delays_for = nullptr;
    /// The queue is durable and not exclusive, so it survives a restart.
    bool persistent = false;
    bool durable = false;
    bool auto_delete = false;
    bool exclusive = false;
    /// See PutQueue::is_stream.
    bool is_stream = false;
    /// This is role_of() the queue, and changes with its arguments.
    QueueRole role = QueueRole::plain;
    amqp::Table arguments;
    /// This counts the memory of the queue's definition.
    MemoryShare memory;
    /// This merges the queue's policy and operator policy (keys without x-). It may be empty.
    amqp::Table policy;
    /// A name is empty if no such policy applies.
    Bytes policy_name;
    Bytes operator_policy_name;
    /// The settings come from the arguments and the policy, and are rebuilt when that changes.
    QueueSettings settings;

    /// Exclusive queues belong to a connection.
    SessionState* owner = nullptr;
    /// The queue's deletion has been proposed to the cluster.
    bool going = false;
    /// This node is finding out whether it may delete the queue as empty or unused.
    bool is_judged = false;

    /// These exchanges have a binding to the queue, with one entry per binding.
    std::vector<Exchange*> bound_from;
    /// This identifies the last routing that reached the queue, so that it gets only one copy.
    std::uint64_t route_mark = 0;

    /// It is null unless this node is the queue's owner or leader.
    std::unique_ptr<Queue> here;
    /// On a follower, this describes what the local disk has of the queue. It may be null.
    std::unique_ptr<QueueRecord> replica;
    /// This counts the memory of the queue's deduplication IDs on this node.
    IdAccount ids;
    /// The store may have retired messages of the queue since it last reclaimed their space.
    bool unreclaimed = false;
    /// For a stream, this was StreamRecord::dropped_bytes() at its last reclaim in this process.
    /// For another queue, it is the largest size of its record since its last reclaim.
    std::optional<std::uint64_t> reclaimed_bytes;

    const RoleRules& rules() const { return rules_of(role); }
    /// Returns the owner or leader, or the shard if that has no leader.
    cluster::NodeId destination() const { return server.value() ? server : home; }
    /// Returns what this node's disk has of the queue, or null if it stores none of it.
    const QueueRecord* record() const;
    /// Updates `ids`. It must be called after the queue's filter or record has changed.
    void count_ids();
    /// Returns the seq below which the store should now reclaim space, if any. That is due when an
    /// `unreclaimed` queue is empty, when it is first seen with a backlog, and whenever a backlog
    /// or a stream has lost an eighth of its size.
    std::optional<storage::Seq> take_reclaimable();
};

}  // namespace lvt::broker
