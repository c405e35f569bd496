// FollowerLink: what a leader has sent to one follower, and has not seen acknowledged.
//
// The engine takes a follower that is silent for two heartbeats for lost, and repeats all
// unacknowledged entries with every heartbeat. On a slow link or node, the copies then delay the
// heartbeats until the leader steps down. So much data is repeated only after a rejection, which a
// lost message always causes, and a silent follower also gets heartbeats that bypass the data.
#pragma once

#include "cluster/raft/types.h"
#include "storage/spread.h"

#include <cstdint>

namespace lvt::cluster {

struct FollowerLink {
    /// The last entry that was sent since the follower's last rejection.
    LogIndex sent;
    /// The last entry that the follower has acknowledged.
    LogIndex acknowledged;
    std::uint64_t heard_ms = 0;
    /// Since this time, the follower has had entries to acknowledge and has acknowledged none.
    std::uint64_t waits_since_ms = 0;
};

/// Returns true for a heartbeat that should take another connection than the entries. It is an
/// AppendEntries without entries and with the commit index 0, and is valid in any order.
[[nodiscard]] bool bypasses_entries(const storage::Spread& encoded);

}  // namespace lvt::cluster
