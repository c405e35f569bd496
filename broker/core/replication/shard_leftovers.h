// ShardLeftovers: the messages that a node keeps of shards that it has left, in case it rejoins. It
// gets no log entries for them, so it asks the leader periodically and frees the settled ones.
#pragma once

#include "broker/core/context/peers.h"
#include "broker/core/replication/shards.h"

#include <optional>

namespace lvt::broker {

class ShardLeftovers {
public:
    static constexpr Milliseconds kInterval{10'000};

    /// All arguments must outlive this object.
    ShardLeftovers(CoreContext& core, Peers& peers, const Shards& shards)
        : core_(core), peers_(peers), shards_(shards) {}

    bool has_left(cluster::NodeId shard) const;
    void on_timer();
    std::optional<Milliseconds> next_deadline() const {
        return core_.topology.shards().empty() ? std::nullopt : std::optional(next_check_);
    }
    /// Requires that this node has left the shard. Returns `corrupt` if the state is invalid.
    Result<void> handle(const PeerShardState& state);

private:
    CoreContext& core_;
    Peers& peers_;
    const Shards& shards_;
    Milliseconds next_check_{0};
};

}  // namespace lvt::broker
