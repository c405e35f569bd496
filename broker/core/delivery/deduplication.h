// The deduplication of AMQP queues (x-message-deduplication). A queue drops a message whose ID it
// knows. It knows an ID while the message is in the queue, or else for as long as x-cache-size and
// x-cache-ttl allow. A stored message and its ID share one commit, as in a FIFO queue of SQS.
#pragma once

#include "broker/core/context/core_context.h"

namespace lvt::broker {

struct Screening {
    enum class Verdict : std::uint8_t { accept, duplicate, no_memory };

    bool has_unknown_id() const { return key || verdict == Verdict::no_memory; }

    Verdict verdict = Verdict::accept;
    /// The queue must remember this key if it enqueues the message.
    std::optional<DeduplicationKey> key;
};

/// Gives the queue a filter with the IDs of its record, if it needs one and has none.
void load_filter(CoreContext& core, Queue& queue);

// The following functions require that the queue has a filter.

[[nodiscard]] Screening screen(const CoreContext& core, const Queue& queue, const Message& message);
/// Requires that the message is the last one that was added to the queue and to the next commit.
void remember_id(
    CoreContext& core, Queue& queue, const DeduplicationKey& key, const Message& message);
/// Transfers an ID to the new seq of a message that has moved, with the same requirement.
void move_id(CoreContext& core, Queue& queue, FilterId id, const Message& message);
/// Evicts the cached IDs that have expired, or all if the queue has ceased to deduplicate.
void expire_ids(CoreContext& core, Queue& queue);
/// Returns the monotonic time at which expire_ids() has work.
std::optional<Milliseconds> next_id_expiry(const CoreContext& core, const Queue& queue);
void forget_ids(CoreContext& core, Queue& queue);

}  // namespace lvt::broker
