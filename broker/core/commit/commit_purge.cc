// This part of CommitBuilder settles the messages of a purge that are not in memory.
#include "broker/core/commit/commit_builder.h"

namespace lvt::broker {

void CommitBuilder::settle_page(
    Queue& queue, const QueuePage& page, const std::vector<storage::SeqRun>& stored,
    Milliseconds deadline) {
    std::uint64_t count = 0;
    for (const storage::SeqRun& run : stored) {
        queue.changes.settle_run(run);
        count += run.count;
    }
    queue.persistents.remove(count, page.persistent_bytes, page.persistent_body_bytes);
    add_dirty(queue, deadline);
}

void CommitBuilder::settle_cold(Queue& queue, Milliseconds deadline) {
    const ColdRange& cold = queue.order.cold();
    if (!cold.active()) return;
    for (const storage::SeqRun& run : queue.order.cold_runs()) queue.changes.settle_run(run);
    queue.persistents.remove(cold.count, cold.bytes, cold.body_bytes);
    add_dirty(queue, deadline);
}

}  // namespace lvt::broker
