#include "broker/core/stream/retention.h"

#include <algorithm>

namespace lvt::broker {

namespace {

void drop_stream_below(CoreContext& core, Queue& queue, storage::Seq floor) {
    const storage::Seq first = queue.stream->first();
    if (floor <= first) return;
    queue.stream->drop_below(floor);
    queue.count_stream();
    if (!core.commits.keeps(queue)) return;
    const Milliseconds deadline = core.now.monotonic + core.options.state_interval;
    core.commits.settle_lost(queue, {first, floor - first}, deadline);
}

}  // namespace

std::optional<Milliseconds> apply_retention(CoreContext& core, Queue& queue) {
    const QueueSettings& settings = queue.entry.settings;
    const StreamLog& log = *queue.stream;
    const bool ages = settings.max_age_ms && !core.clock.is_held();
    const std::uint64_t now_ms = core.wall_ms();
    std::uint64_t bytes = log.record().bytes();
    storage::Seq floor = 0;
    std::optional<Milliseconds> next;
    for (const StreamSegment& segment : log.record().segments()) {
        // The stream runs again when the segment's messages are committed.
        if (segment.end > queue.committed_end()) break;
        const bool is_too_large =
            bytes > settings.max_length_bytes.value_or(bytes) && segment.end < log.end();
        const std::uint64_t too_old_ms = segment.last_ms + settings.max_age_ms.value_or(0) + 1;
        if (!is_too_large && !(ages && too_old_ms <= now_ms)) {
            const auto wait = static_cast<std::int64_t>(too_old_ms - now_ms);
            if (ages) next = core.now.monotonic + Milliseconds(wait);
            break;
        }
        bytes -= segment.bytes;
        floor = segment.end;
    }
    drop_stream_below(core, queue, floor);
    return next;
}

void drop_stream_messages(CoreContext& core, Queue& queue) {
    drop_stream_below(core, queue, queue.committed_end());
}

}  // namespace lvt::broker
