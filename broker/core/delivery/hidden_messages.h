// A queue can have messages that are neither ready nor held by a client. A deletion with if-empty
// must not take them, and a move must leave room for them.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/peer/peer_item.h"

namespace lvt::broker {

/// Returns true if the queue has retries, waiting dead letters, messages on their way to another
/// queue, messages that the SQS endpoint has prepared for later receives, or delayed SQS messages.
bool has_hidden_messages(const CoreContext& core, const Queue& queue);

/// Looks at the delay queues that this node runs.
KnownDelays find_delayed_messages(const QueueEntry& queue);

/// Returns true if the queue may hold messages that were in flight before a start or a failover. It
/// does until they return, or the SQS endpoint takes them over.
bool holds_leases(const Queue& queue);

/// Returns when a message that the SQS endpoint holds was last in flight, which is `elapsed` if one
/// still is. Returns 0 if there is none.
Milliseconds last_in_flight(const Queue& queue, Milliseconds elapsed);

/// Measures the messages that become ready again by a timer: the retries, and all that the SQS
/// endpoint or its clients hold.
MessageTally returning_messages(const Queue& queue);

}  // namespace lvt::broker
