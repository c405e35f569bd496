// A queue counts the failed attempts at each message, and its delivery limit bounds them. These
// functions show the counts to clients, and make a crash of the broker count as a failure.
//
// A delivery raises QueuedMessage::delivery_count at once, and a requeue takes that back if the
// message has not failed. Before a client can begin a redelivered message of a queue with a limit,
// the raised count is on disk, so a crash leaves it there. That is done only for a consumer's
// oldest message, because one failure charges one message. If an ack makes a message the oldest, its
// count shares the ack's commit, for which the in-process client waits before it calls its handler.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"
#include "broker/core/message/message_copy.h"

namespace lvt::broker {

/// Returns true if the next delivery of the message has the headers of with_attempts().
inline bool shows_attempts(const Queue& queue, const QueuedMessage& entry) {
    const bool counts = queue.entry.settings.counts_attempts;
    if (!counts && !entry.delivered) [[likely]]
        return false;
    // A publisher's own header must not pass for the broker's count.
    return (counts && entry.delivered) || has_attempts_header(*entry.message);
}

/// Returns the message with its counts in headers. Requires that this delivery is not counted yet.
inline MessagePtr with_attempts(MessagePool& pool, const QueuedMessage& entry) {
    return with_attempts(pool, *entry.message, entry.delivery_count, entry.acquired_count());
}

/// Stores an attempt at the queue's first message, if that needs one, for a client that holds no
/// other message. Returns true until that is durable, and then runs the queue again.
bool awaits_stored_attempt(CoreContext& core, Queue& queue);
/// Takes that attempt back, unless a client that held no other message has got the message.
void withdraw_stored_attempt(CoreContext& core, Queue& queue);
/// Stores the attempt at a delivery that has just become the oldest of its consumer.
void store_attempt(CoreContext& core, ChannelState& channel, const Unacked& oldest);

/// Returns true if a crash during the last attempt at this ready message has used up its limit.
bool has_crashed_too_often(const Queue& queue, const QueuedMessage& entry);
/// Counts the delivery of a message that a client has got from the queue's previous leader.
void count_claimed_delivery(const Queue& queue, QueuedMessage& entry);

/// Counts and logs a message that the delivery limit has dropped without a dead letter.
void report_dropped_by_limit(CoreContext& core, Queue& queue);

}  // namespace lvt::broker
