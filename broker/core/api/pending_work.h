// PendingWork: what the core has begun and not finished, for the test kit's settle and clock.
#pragma once

#include "cluster/raft/types.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace lvt::broker {

struct PendingWork {
    struct Batches {
        std::uint64_t sent = 0;
        std::uint64_t received = 0;
        /// This node has messages for the other one, or waits for its reply.
        bool is_busy = false;

        bool operator==(const Batches&) const = default;
    };

    cluster::NodeId node;
    /// Each sentence names work that ends without the help of a client.
    std::vector<Bytes> tasks;
    /// Publishes or consumers of this node's clients wait for a shard leader.
    bool awaits_leader = false;
    /// The counts of the streams to other nodes show whether a batch is on its way.
    std::map<cluster::NodeId, Batches> streams;
    /// The first timer of a queue fires at this monotonic time.
    std::optional<Milliseconds> next_timer;
};

}  // namespace lvt::broker
