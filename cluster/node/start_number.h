// Start numbers tell the processes of one node apart. Peers prefer the address with the highest
// number, and recognise repeated proposals and publishes by it.
#pragma once

#include "cluster/raft/types.h"
#include "protocol/base/clock.h"
#include "protocol/base/random.h"

#include <algorithm>
#include <cstdint>

namespace lvt::cluster {

inline constexpr std::uint64_t kStartNumbersPerMs = std::uint64_t{1} << 16;

/// Returns the number of the start after `previous`. The first start of a node has the number 1.
///
/// A counter would repeat itself after the data directory is restored from a copy, and the cluster
/// would drop new publishes as retries. So later numbers follow the wall clock. The random part
/// keeps them distinct if that clock is wrong.
[[nodiscard]] inline std::uint64_t next_start_number(
    std::uint64_t previous, Milliseconds wall, Random& random) {
    if (previous == 0) return 1;
    const auto now = static_cast<std::uint64_t>(std::max(wall, Milliseconds{0}).count());
    return std::max(previous + 1, now * kStartNumbersPerMs) + random.next() % kStartNumbersPerMs;
}

/// Returns RaftGroup::Options::first_term for a process: the time of its start in milliseconds, or
/// 0 for a node's first start.
[[nodiscard]] inline Term first_term_of(std::uint64_t start) {
    return Term{start / kStartNumbersPerMs};
}

}  // namespace lvt::cluster
