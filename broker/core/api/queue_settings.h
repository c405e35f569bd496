// QueueSettings: what a queue's arguments and its policies together ask of it.
#pragma once

#include "broker/config/replicate.h"
#include "protocol/amqp/table.h"

#include <chrono>
#include <cstdint>
#include <optional>

namespace lvt::broker {

enum class QueueType : std::uint8_t { classic, quorum, stream };

/// Returns the type as x-queue-type names it.
constexpr const char* queue_type_name(QueueType type) {
    return type == QueueType::classic ? "classic" : type == QueueType::quorum ? "quorum" : "stream";
}

/// What happens to a message that a full queue has no room for.
enum class Overflow : std::uint8_t { drop_head, reject_publish, reject_publish_dlx };

/// Which requeued messages wait before their next delivery.
enum class DelayedRetry : std::uint8_t { disabled, all, failed, returned };

struct QueueSettings {
    QueueType type = QueueType::classic;
    std::optional<std::uint64_t> message_ttl_ms;
    /// This is SQS's MessageRetentionPeriod (see topology/queue_attributes.h).
    std::optional<std::uint64_t> retention_ms;
    std::optional<std::uint64_t> expires_ms;
    /// Of ready messages.
    std::optional<std::uint64_t> max_length;
    /// A queue counts the bodies of ready messages. A stream also counts routes and properties.
    std::optional<std::uint64_t> max_length_bytes;
    /// Only streams have these.
    std::optional<std::uint64_t> max_age_ms;
    std::optional<std::uint64_t> segment_bytes;
    /// This is the offset of a stream's very first message. Stored data counts from 0 anyway.
    std::optional<std::uint64_t> initial_offset;
    Overflow overflow = Overflow::drop_head;
    std::optional<Bytes> dead_letter_exchange;
    std::optional<Bytes> dead_letter_routing_key;
    /// x-dead-letter-strategy: at-least-once.
    bool sends_deaths_again = false;
    /// 0: no priorities.
    std::uint8_t max_priority = 0;
    bool single_active_consumer = false;
    std::optional<std::uint64_t> delivery_limit;
    /// An argument or a policy has a negative delivery limit, so the default does not apply.
    bool lifts_delivery_limit = false;
    /// The queue stores how often each message has failed, and shows that to its consumers.
    bool counts_attempts = false;
    std::optional<std::uint64_t> consumer_timeout_ms;
    /// The node's consumer_timeout, which applies if the queue has none. 0 means that it is off.
    std::uint64_t default_consumer_timeout_ms = 0;
    DelayedRetry delayed_retry = DelayedRetry::disabled;
    bool retries_exponentially = false;
    std::optional<std::uint64_t> retry_min_ms;
    std::optional<std::uint64_t> retry_max_ms;
    /// Counted returns after which a message goes to the tail; nothing: the broker's default.
    std::optional<std::uint64_t> poison_returns_max;
    bool deduplicates = false;
    /// This header has a message's ID. The default is x-deduplication-header.
    std::optional<Bytes> deduplication_header;
    /// With either of these, an ID outlives its message.
    std::optional<std::uint64_t> cache_size;
    std::optional<std::uint64_t> cache_ttl_ms;
    /// It counts only when the queue is created. Without one, the configuration decides.
    std::optional<LeaderLocator> locator;

    /// Returns true if the queue can be full. A stream's limit only removes old messages.
    bool has_length_limit() const {
        return type != QueueType::stream && (max_length || max_length_bytes);
    }
    bool rejects_when_full() const { return has_length_limit() && overflow != Overflow::drop_head; }
    /// Returns true if a dead letter waits even while it is routed to no queue.
    bool keeps_deaths() const { return sends_deaths_again && dead_letter_exchange; }

    bool operator==(const QueueSettings&) const = default;
};

}  // namespace lvt::broker
