// The values of cluster.replicate and queue_leader_locator.
#pragma once

#include <cstdint>

namespace lvt::broker {

/// Selects the new queues that are replicated in a cluster with shards. Exclusive, transient and
/// auto-delete queues never are.
enum class Replicate : std::uint8_t {
    none,
    quorum,   // Only quorum queues are replicated.
    policy,   // So are queues for which a policy's ha-mode asks for more than one copy.
    durable,  // All durable queues are replicated.
};

/// Decides which shard gets a new replicated queue. RabbitMQ's queue_leader_locator selects one of
/// the last two.
enum class LeaderLocator : std::uint8_t { by_virtual_host, client_local, balanced };

}  // namespace lvt::broker
