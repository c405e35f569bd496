// The figures of a queue, a channel and a connection that more than one view shows. `leveret ctl`,
// the HTTP API and the metrics all read them here, so that they cannot disagree.
#pragma once

#include "broker/core/context/session_state.h"
#include "broker/core/queue/queue.h"

#include <atomic>
#include <cstdint>

namespace lvt::broker::figures {

inline std::uint64_t ready(const QueueEntry& queue) { return listed_ready(contents_of(queue)); }

inline std::uint64_t unacked(const QueueEntry& queue) { return contents_of(queue).unacked; }

inline std::uint64_t messages(const QueueEntry& queue) { return ready(queue) + unacked(queue); }

inline std::uint64_t paged_out(const QueueEntry& queue) {
    return contents_of(queue).order.absent_count();
}

inline std::uint64_t ready_in_memory(const QueueEntry& queue) {
    return ready(queue) - paged_out(queue);
}

inline std::uint64_t in_memory(const QueueEntry& queue) {
    return ready_in_memory(queue) + unacked(queue);
}

inline std::uint64_t persistent(const QueueEntry& queue) {
    return contents_of(queue).persistents.count;
}

inline std::uint64_t ready_body_bytes(const QueueEntry& entry) {
    const Queue& queue = contents_of(entry);
    return queue.table ? queue.persistents.body_bytes : queue.order.ready_body_bytes();
}

inline std::uint64_t unacked_body_bytes(const QueueEntry& queue) {
    return contents_of(queue).unacked_body_bytes;
}

inline std::uint64_t body_bytes(const QueueEntry& queue) {
    return ready_body_bytes(queue) + unacked_body_bytes(queue);
}

inline std::uint64_t persistent_body_bytes(const QueueEntry& queue) {
    return std::min(body_bytes(queue), contents_of(queue).persistents.body_bytes);
}

inline std::uint64_t memory_bytes(const QueueEntry& queue) {
    return sizeof(Queue) + contents_of(queue).order.resident_bytes();
}

inline std::uint64_t queue_consumers(const QueueEntry& queue) {
    return contents_of(queue).consumers.size();
}

/// Returns 1 if a new message would be delivered at once, and otherwise 0.
inline std::uint64_t capacity(const QueueEntry& entry) {
    const Queue& queue = contents_of(entry);
    return !queue.consumers.empty() && (queue.order.ready() == 0 || queue.consumers.waits());
}

// A channel counts only what it does with this node's queues. The nodes of its other queues count
// the rest in a channel of the same name.

inline std::uint64_t channel_unacked(const ChannelState& channel) {
    std::uint64_t count = channel.gets.count();
    for (const auto& consumer : channel.consumers)
        if (consumer) count += consumer->unacked.count();
    return count;
}

inline std::uint64_t channel_consumers(const ChannelState& channel) {
    std::uint64_t count = 0;
    for (const auto& consumer : channel.consumers) count += consumer && consumer->queue ? 1 : 0;
    return count;
}

inline std::uint64_t uncommitted_settles(const ChannelState& channel) {
    std::uint64_t count = 0;
    for (const Settle& settle : channel.transaction.settles) count += settle.count;
    return count;
}

/// Returns how long the list has held its oldest message. `elapsed` is Core::elapsed().
inline Milliseconds oldest_age(const UnackedList& list, Milliseconds elapsed) {
    const Unacked* const oldest = list.oldest();
    return oldest ? elapsed - oldest->handed_out_at : Milliseconds(0);
}

template <std::atomic<std::uint64_t> ConnectionStats::* Counter>
std::uint64_t traffic(const SessionState& session) {
    return (*session.stats.*Counter).load(std::memory_order_relaxed);
}

}  // namespace lvt::broker::figures
