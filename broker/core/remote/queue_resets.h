// Recognises scripts that reset a queue at another node, and so must not be run without waiting.
#pragma once

#include "broker/core/context/peers.h"
#include "broker/core/context/session_state.h"
#include "broker/core/topology/topology.h"

namespace lvt::broker {

/// Returns true if a deferred command could overtake a method that would then undo it, unless each
/// method is answered first. A declaration can overtake its queue's deletion. A publish can
/// overtake a purge that has to wait behind another method at the same node.
bool has_reset_at_risk(const Topology& topology, const Peers& peers, const ChannelState& channel);
/// Prepares a channel that cannot await its replies. Once a declaration overtakes its queue's
/// deletion, the later purges and plain deletions at that node are dropped. They would run late,
/// and more queues would stay deleted.
void drop_late_removals(const Topology& topology, ChannelState& channel);

}  // namespace lvt::broker
