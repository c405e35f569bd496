#include "broker/core/delivery/large_deliveries.h"

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr Milliseconds kBatchPatience{5000};

/// Returns true if a queue's consumers hold large messages, and the next is large too, and would take
/// all consumers far beyond their limit. A pool of workers would otherwise raise the alarm with a
/// single job each.
bool would_overrun(const Queue& queue, const Credit& all) {
    constexpr std::uint64_t kLargeBytes = std::uint64_t{256} * 1024;
    const bool holds_large =
        queue.unacked > 0 && queue.unacked_body_bytes / queue.unacked >= kLargeBytes;
    if (!holds_large || !queue.order.has_first()) return false;
    const std::uint64_t bytes = queue.order.first().message->body().size();
    return bytes >= kLargeBytes && all.used + bytes > all.limit + all.limit / 4;
}

bool has_its_share(const Consumer& consumer, const Credit& all) {
    constexpr std::uint64_t kShares = 8;
    std::uint64_t bytes = 0;
    consumer.unacked.for_each([&bytes](const Unacked& one) {
        if (one.entry.message) bytes += one.entry.message->body().size();
    });
    return bytes > all.limit / kShares;
}

}  // namespace

Consumer* LargeDeliveries::next(Queue& queue) {
    const std::uint64_t acks = queue.stats.deliveries.ack;
    const auto found = waits_.find(queue.uid);
    const bool has_waited = found != waits_.end() && found->second.acks == acks;
    if (has_waited && found->second.is_over) return queue.consumers.next();
    const Credit& all = core_.all_unacked;
    const bool is_overrun = would_overrun(queue, all);
    for (std::size_t left = queue.consumers.size(); left > 0; --left) {
        Consumer* const consumer = queue.consumers.next();
        if (!consumer && left == queue.consumers.size()) return nullptr;
        if (!consumer) break;
        if (consumer->no_ack || (!is_overrun && !has_its_share(*consumer, all))) return consumer;
    }
    if (!has_waited) waits_[queue.uid] = {acks, core_.now.monotonic + kBatchPatience};
    return nullptr;
}

void LargeDeliveries::resume_due() {
    const bool has_credit = core_.all_unacked.available();
    for (auto at = waits_.begin(); at != waits_.end();) {
        Queue* const queue = core_.topology.find_queue(at->first);
        Wait& wait = at->second;
        const bool is_due = !wait.is_over && wait.until <= core_.now.monotonic;
        wait.is_over |= is_due;
        // A settle does not run the queue, because no consumer is parked.
        const bool ends =
            has_credit || !queue || queue->stats.deliveries.ack != wait.acks || queue->unacked == 0;
        if (queue && (ends || is_due)) core_.list_to_run(*queue);
        at = ends ? waits_.erase(at) : std::next(at);
    }
}

std::optional<Milliseconds> LargeDeliveries::next_deadline() const {
    std::optional<Milliseconds> out;
    for (const auto& [uid, wait] : waits_)
        if (!wait.is_over) out = std::min(out.value_or(wait.until), wait.until);
    return out;
}

}  // namespace lvt::broker
