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
/// Returns true only for the first of those two risks, which would leave the queue deleted.
bool has_declaration_at_risk(
    const Topology& topology, const Peers& peers, const ChannelState& channel);
/// Drops each plain deletion with no-wait of a queue at another node that the channel declares
/// again. If the channel cannot await its replies, such a queue would otherwise stay deleted.
void drop_overtaken_deletions(ChannelState& channel);

}  // namespace lvt::broker
