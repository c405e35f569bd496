#include "broker/core/context/await_ack_barrier.h"

namespace lvt::broker {

PendingAcks::OfShard& await_ack_barrier(
    CoreContext& core, ChannelState& channel, cluster::NodeId shard) {
    PendingAcks::OfShard& open = remote_of(channel).pending_acks.shards[shard];
    if (std::exchange(open.changed, true)) return open;
    if (core.pending_acks.empty()) core.pending_acks_since = core.now.monotonic;
    core.pending_acks.push_back(key_of(channel));
    return open;
}

}  // namespace lvt::broker
