// UnusedShards finds the shards that can be retired (retired_shards.h). Removed nodes leave them
// behind, and so do repairs by version 0.3.0.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "protocol/base/clock.h"

#include <map>
#include <vector>

namespace lvt::broker {

class Topology;

class UnusedShards {
public:
    /// By then, the acknowledgements for a shard's last queue have got their receipts.
    static constexpr Milliseconds kUnusedFor{10'000};

    /// Must be called periodically. Returns the commands for the shards that have had neither a
    /// queue nor a founder among `nodes` for kUnusedFor, while every node had a shard of its own.
    std::vector<MetadataCommand> watch(
        const Topology& topology, const std::vector<cluster::NodeId>& nodes, Milliseconds now);

private:
    std::map<cluster::NodeId, Milliseconds> unused_since_;
};

}  // namespace lvt::broker
