#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"
#include "broker/core/peer/pending_acks.h"

namespace lvt::broker {

Unreceipted::OfShard& await_receipt(
    CoreContext& core, ChannelState& channel, cluster::NodeId shard) {
    Unreceipted::OfShard& open = remote_of(channel).unreceipted.shards[shard];
    if (std::exchange(open.changed, true)) return open;
    if (core.unreceipted.empty()) core.unreceipted_since = core.now.monotonic;
    core.unreceipted.push_back(key_of(channel));
    return open;
}

}  // namespace lvt::broker
