// Messages that clients of SQS hold until a time. The endpoint that speaks to the clients has them in hand as any consumer has, and the
// disk knows until when: after a start, or at another node, they are held back (ReservedMessages) until the endpoint there takes them over.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

void lease(CoreContext& core, ChannelState& channel, const ChannelKey& key, const Lease& command);
/// `queue`: null where it is at another node. It must not await any of them.
void take_held(CoreContext& core, ChannelState& channel, Queue* queue, const TakeHeld& command);

/// Puts a consumer that belongs to no queue into a free slot. It gets only what it is given below.
Consumer& add_holder(CoreContext& core, ChannelState& channel, ConsumerSlot slot);
/// Requires that the queue counts the message as unacknowledged.
void deliver_to_holder(CoreContext& core, Consumer& holder, Queue& queue, QueuedMessage entry);

}  // namespace lvt::broker
