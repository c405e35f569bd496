// Derives the cluster of a run of the shard simulation from its seed.
#pragma once

#include "tests/broker/core/support/sim_cluster.h"

namespace lvt::broker {

/// The number of nodes that have replicas at the start.
inline constexpr std::size_t kFounders = 3;

inline SimClusterOptions options_of(std::uint64_t seed) {
    SimClusterOptions options;
    options.without_shards = seed % 5 < 2 ? 1 : 0;
    options.nodes = kFounders + options.without_shards;
    options.seed = seed;
    options.shards = true;
    options.link_frames = seed % 3 == 0 ? 20 : 0;
    options.core.replicate = Replicate::durable;
    options.drift = seed % 7 < 3;
    options.exact_timers = true;
    // Requeued messages keep their positions, so that the order can be checked.
    options.core.poison_returns_max = 0;
    // With a short log, most members fall behind at some time and must copy the queues.
    if (seed % 2 == 0) options.core.shard_log_bytes_max = 2000;
    if (seed % 4 < 2) options.journal_bytes_max = 20'000;
    return options;
}

}  // namespace lvt::broker
