// Messages that clients of SQS hold until a time. The endpoint that speaks to the clients has them in hand as any consumer has, and the
// disk knows until when: after a start, or at another node, they are held back (ReservedMessages) until the endpoint there takes them over.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class Core;

/// A client property of an internal session. An alarm nacks the session's publishes at once.
inline constexpr ByteView kNackOnAlarm = "nack_on_alarm";

void lease(CoreContext& core, ChannelState& channel, const ChannelKey& key, const Lease& command);
/// `queue`: null where it is at another node. It must not await any of them.
void take_held(CoreContext& core, ChannelState& channel, Queue* queue, const TakeHeld& command);

/// Of a message that the slot has in hand; null where its queue is at another node.
const Unacked* find_unacked(
    const Core& core, LaneIndex lane, SessionId session, ChannelId channel, ConsumerSlot slot,
    DeliveryIndex index);

}  // namespace lvt::broker
