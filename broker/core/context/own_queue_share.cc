#include "broker/core/context/own_queue_share.h"

#include "broker/core/topology/topology.h"
#include "protocol/base/log_text.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// A consumer with at most this backlog keeps up.
constexpr std::uint64_t kOwnBacklogBytes = std::uint64_t{1} << 20;
/// Each measurement is followed by a millisecond's pause for this many queues.
constexpr std::int64_t kMeasuredPerMs = 100;
constexpr Milliseconds kShareWarningInterval{60'000};

bool is_own_queue(const QueueEntry& queue) {
    return queue.persistent && !queue.is_stream && queue.rules().shares_disk_quarter;
}

std::uint64_t bytes_on_this_node(const QueueEntry& queue) {
    if (queue.here) return queue.here->order.ready_bytes() + queue.here->unacked_body_bytes;
    return queue.record() ? queue.record()->bytes() : 0;
}

}  // namespace

void OwnQueueShare::measure(const Topology& topology, Milliseconds now, LogSink& log) {
    if (bytes_max_ == 0 || now < next_measurement_) return;
    std::int64_t count = 0;
    std::uint64_t bytes = 0;
    const QueueEntry* largest = nullptr;
    topology.for_each_entry([&](const QueueEntry& queue) {
        ++count;
        if (!is_own_queue(queue)) return;
        bytes += bytes_on_this_node(queue);
        if (!largest || bytes_on_this_node(queue) > bytes_on_this_node(*largest)) largest = &queue;
    });
    next_measurement_ = now + Milliseconds(count / kMeasuredPerMs);
    is_full_ = bytes >= bytes_max_;
    if (!is_full_ || !largest || now < next_warning_) return;
    next_warning_ = now + kShareWarningInterval;
    log.log(
        LogLevel::warning,
        "the queues of shovels, federation links and stored sessions fill a quarter of the disk, "
        "and reject messages. The largest is '{}' in vhost '{}'. Consume or delete abandoned ones",
        log_text(largest->name),
        log_text(largest->vhost->name()));
}

bool OwnQueueShare::rejects(const Queue& queue) const {
    return is_full_ && is_own_queue(queue.entry) &&
           (queue.consumers.empty() || queue.order.ready_bytes() > kOwnBacklogBytes);
}

}  // namespace lvt::broker
