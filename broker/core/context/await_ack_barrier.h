// Registers a channel for the next ack barrier of a shard (see AckBarriers).
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

/// Records that the channel has published to the shard, or has acks that the caller adds.
PendingAcks::OfShard& await_ack_barrier(
    CoreContext& core, ChannelState& channel, cluster::NodeId shard);

}  // namespace lvt::broker
