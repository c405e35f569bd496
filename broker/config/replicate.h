// The values of cluster.replicate and queue_leader_locator.
#pragma once

#include <cstdint>

namespace lvt::broker {

/// Which new queues several nodes keep, in a cluster that has shards: never exclusive, transient or auto-delete ones.
enum class Replicate : std::uint8_t {
    none,
    quorum,   // those of that type
    policy,   // those, and what a policy's ha-mode wants more than one copy of
    durable,  // all
};

/// RabbitMQ's queue_leader_locator decides which shard gets a new replicated queue.
enum class LeaderLocator : std::uint8_t { client_local, balanced };

}  // namespace lvt::broker
