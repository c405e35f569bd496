// The deduplication of AMQP queues (x-message-deduplication). A queue drops a message whose ID it
// knows. It knows an ID while the message is in the queue, or else for as long as x-cache-size and
// x-cache-ttl allow. A stored message and its ID share one commit, as in a FIFO queue of SQS.
//
// A drop looks like success to the sender, so it is right only for a publisher. A message whose
// original is deleted afterwards (Provenance::moved) is never dropped, nor rejected for memory.
#pragma once

#include "broker/core/api/queue_settings.h"
#include "broker/core/context/core_context.h"
#include "broker/core/message/deduplication_id.h"
#include "broker/core/message/message.h"
#include "protocol/amqp/table.h"

#include <map>
#include <optional>
#include <span>

namespace lvt::broker {

/// MessageIds reads what deduplication needs from the headers of one message. It serves all queues
/// of a route, so that the cost is the sum of headers and queues, and not their product.
class MessageIds {
public:
    /// The message must outlive this object.
    explicit MessageIds(const Message& message) : message_(message) {}

    const Message& message() const { return message_; }
    /// Returns nothing if such a queue does not deduplicate, or if the message has no ID for it.
    std::optional<DeduplicationKey> key_in(const QueueSettings& settings);
    std::optional<amqp::FieldValue> header(ByteView name);
    bool is_dead_letter();
    /// Dead letters of version 0.4.0, and those that clients publish again, have only their header.
    bool is_moved() { return message_.provenance() == Provenance::moved || is_dead_letter(); }

private:
    const Message& message_;
    /// The headers are indexed after a few scans.
    int scans_ = 0;
    std::map<ByteView, amqp::FieldValue> index_;
    /// These are the last ID that was hashed, and its hash.
    const char* hashed_ = nullptr;
    DeduplicationKey key_{};
};

struct Screening {
    enum class Verdict : std::uint8_t { accept, duplicate, no_memory };

    Verdict verdict = Verdict::accept;
    /// The queue must remember this key if it enqueues the message.
    std::optional<DeduplicationKey> key;
};

/// Returns true if the IDs of such a queue outlast their messages.
bool caches_ids(const QueueSettings& settings);

/// Returns the memory of the tables and IDs that this node leads and cannot evict. Only this memory
/// causes refusals: caches give way, and the IDs of a replica are limited by its leader.
std::uint64_t fixed_key_bytes(const CoreContext& core);
/// Evicts some IDs from the largest caches that this node leads, while the memory for keys is scarce.
void trim_caches(CoreContext& core);

/// Gives the queue a filter, if it needs one and has none.
void load_filter(Queue& queue);

/// Returns true if the queue recognises MQTT's packets (resent_publishes.h), and no other IDs.
bool remembers_packets(const QueueEntry& queue);
/// Replaces screen() for a packet and such a queue, which it gives a filter.
[[nodiscard]] Screening screen_packet(
    const CoreContext& core, Queue& queue, const DeduplicationKey& identity);

// The following functions require that the queue has a filter.

[[nodiscard]] Screening screen(const CoreContext& core, const Queue& queue, MessageIds& ids);
/// Returns true unless it is certain that the message was not rejected for lack of memory.
bool may_lack_memory(const CoreContext& core, const Queue& queue, const Message& message);
/// Requires that the message is the last one that was added to the queue and to the next commit.
void remember_id(CoreContext& core, Queue& queue, const DeduplicationKey& key, MessageIds& ids);
/// Transfers an ID to the new seq of a message that has moved, with the same requirement.
void move_id(CoreContext& core, Queue& queue, FilterId id, const Message& message);
/// Evicts a slice of the cached IDs that have expired. All have if the queue has ceased to
/// deduplicate.
void expire_ids(CoreContext& core, Queue& queue);
/// Returns the monotonic time at which expire_ids() has work.
std::optional<Milliseconds> next_id_expiry(const CoreContext& core, const Queue& queue);
void forget_ids(CoreContext& core, Queue& queue);

}  // namespace lvt::broker
