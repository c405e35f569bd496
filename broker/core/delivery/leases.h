// Leases: messages that SQS clients hold until a deadline. The SQS endpoint has them unacknowledged
// like any consumer, and the deadline is on disk. After a restart or a failover they are reserved
// (ReservedMessages) until the endpoint takes them over.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class Consumers;

void lease(CoreContext& core, ChannelState& channel, const ChannelKey& key, const Lease& command);
/// Delivers leased messages to the SQS endpoint. `queue` is null if it is on another node. Requires
/// that none of these messages is still being read from the store.
void take_held(CoreContext& core, ChannelState& channel, Queue* queue, const TakeHeld& command);
/// Removes the messages that the SQS endpoint has prepared for the next receives from a FIFO queue,
/// and returns their number. The endpoint gets queue.purge-ok, and then forgets its copies.
std::uint64_t purge_prepared(CoreContext& core, Consumers& consumers, Queue& queue);

/// Puts a consumer into a free slot. It gets only those messages of the queue that it is given below.
Consumer& add_holder(CoreContext& core, ChannelState& channel, ConsumerSlot slot, Queue& queue);
/// Requires that the queue counts the message as unacknowledged.
Unacked& deliver_to_holder(CoreContext& core, Consumer& holder, Queue& queue, QueuedMessage entry);

}  // namespace lvt::broker
