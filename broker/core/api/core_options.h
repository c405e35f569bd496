// What the core is told when it starts.
#pragma once

#include "broker/config/compatibility.h"
#include "broker/config/core_rules.h"
#include "broker/config/rabbitmq_features.h"
#include "broker/config/replicate.h"
#include "cluster/raft/types.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

namespace lvt::broker {

/// Which resources are short. Publishers are held back while one is (RabbitMQ: alarms).
struct AlarmState {
    bool memory = false;
    bool disk = false;
    /// Despite the memory alarm, there is memory for the results of workers. See FlowControl.
    bool spares_workers = false;
    /// The disk alarm blocks only this node's publishers, because a repair has filled the disk.
    bool disk_is_local = false;

    bool any() const { return memory || disk; }
    /// Adds the shortages of another node.
    void add(AlarmState other) {
        memory |= other.memory;
        disk |= other.disk;
    }

    bool operator==(const AlarmState&) const = default;
};

/// One node of a cluster, in one of its processes.
struct ClusterNode {
    /// 0: the broker belongs to no cluster.
    cluster::NodeId id;
    /// Counts the processes it has been, from 1.
    std::uint64_t starts = 0;
};

struct CoreOptions {
    /// False: in memory; no store request is ever made and everything counts as durable at once.
    bool durable = false;

    /// What a new cluster agrees on; nothing: `durable`. In a cluster of an earlier version it is this node's own word, and nothing means `none`.
    std::optional<Replicate> replicate;
    /// It applies to queues whose arguments and policy name no locator.
    LeaderLocator leader_locator = LeaderLocator::by_virtual_host;
    /// Of a shard's log, in memory. A member that lacks what is older copies the queues.
    std::size_t shard_log_bytes_max = 16 * 1024 * 1024;

    // Made on a blank start (rabbitmq.conf: default_user, default_pass, default_vhost, ...).
    Bytes default_user = "guest";
    Bytes default_pass = "guest";
    Bytes default_vhost = "/";
    std::vector<Bytes> default_user_tags = {"administrator"};
    Bytes default_configure = ".*";
    Bytes default_write = ".*";
    Bytes default_read = ".*";
    /// Users who may come from loopback only.
    std::set<Bytes> loopback_users = {"guest"};

    CoreRules rules;

    Compatibility compatibility;
    RabbitMqFeatures features;
    /// Events carry this name in their header `node`.
    Bytes node_name;

    /// Close-ok only when everything of the channel is durable.
    bool close_barrier = true;
    /// A new channel has these prefetch counts for each consumer and for all; 0 = none.
    std::uint16_t default_prefetch = 0;
    std::uint16_t default_global_prefetch = 0;
    /// First window of an ack-mode consumer without basic.qos; 0 = unlimited at once.
    std::uint32_t slow_start_window = 8;
    Milliseconds slow_start_interval{50};
    /// Counted returns after which a message goes to the tail of its queue; 0 = never.
    std::uint32_t poison_returns_max = 5;

    /// A consumer that holds a message for so long loses its channel; 0 = never.
    Milliseconds consumer_timeout{0};
    /// The HTTP API shows the age of a queue's first message, so a restored queue reads that
    /// message at once if it has at most this many bytes on average.
    std::uint64_t listed_head_bytes_max = 0;

    /// Persistent messages that nobody waits for (no confirm, no close) reach the journal at the latest after this: what is acked
    /// meanwhile is never written. As often as RabbitMQ's message store syncs.
    Milliseconds publish_interval{25};
    /// Settled runs reach the journal at the latest after this.
    Milliseconds state_interval{200};
    /// The longest pause of a paced publisher (see FlowControl); 0 turns pacing off.
    Milliseconds pacing_pause{4};
    /// Messages held in memory, by Message::charge(), before what the store has is dropped from memory.
    std::uint64_t resident_bytes_max = 32 * 1024 * 1024;
    /// What clients may have in hand, by what it takes of memory, before those with most get nothing more; 0 = no limit.
    std::uint64_t unacked_bytes_max = 0;
    /// Large messages are read from disk while all in memory take less (see ReadGate); 0 = no limit.
    std::uint64_t message_bytes_max = 0;
    /// This limits definitions, clients and transactions together (see PinnedMemory); 0 = no limit.
    std::uint64_t pinned_bytes_max = 0;
    /// This is the size of the data directory's volume, or 0.
    std::uint64_t disk_bytes = 0;
    /// A publish with a confirm that an alarm holds back is nacked after so long; 0 = never.
    Milliseconds blocked_nack_after{0};
    /// Bytes handed to the store and not yet durable above which publishers are throttled.
    std::uint64_t unsynced_bytes_max = 16 * 1024 * 1024;
};

}  // namespace lvt::broker
