// Says what would be lost with a node's data, because no other node has it. Every command that
// resets or removes a node asks describe_loss(), and so does a repair.
#pragma once

#include "cluster/raft/types.h"

#include <filesystem>
#include <string>

namespace lvt::broker {

class Topology;

struct NodeLoss {
    /// This node or another member. It is 0 for a broker without a cluster.
    cluster::NodeId node;
    /// The node hands its replicas over first, so even a shard's only replica is not lost.
    bool hands_over = false;
    /// If this is not empty, this data directory is deleted, with the data that was set aside.
    std::filesystem::path data_dir = {};
};

/// Returns "3 in queue 'a' in vhost '/', ..." for the first places, or an empty string if nothing
/// would be lost. Of another member it names the durable queues, whose lengths are unknown here. It
/// skips exclusive queues, which end with their connections anyway.
[[nodiscard]] std::string describe_loss(const Topology& topology, const NodeLoss& loss);

}  // namespace lvt::broker
