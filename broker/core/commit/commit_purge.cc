// This part of CommitBuilder settles the messages of a purge that are not in memory.
#include "broker/core/commit/commit_builder.h"

namespace lvt::broker {

using storage::Seq;

void CommitBuilder::settle_page(Queue& queue, const QueuePage& page, Milliseconds deadline) {
    std::uint64_t count = 0;
    for (const storage::SeqRun& run : page.persistent) {
        queue.changes.settle_run(run);
        count += run.count;
    }
    queue.persistents.remove(count, page.persistent_bytes, page.persistent_body_bytes);
    add_dirty(queue, deadline);
}

void CommitBuilder::settle_cold(Queue& queue, Milliseconds deadline) {
    const ColdRange& cold = queue.order.cold();
    if (!cold.active()) return;
    // A message that was taken ahead is not ready. It has gone to a client or towards another queue.
    const bool may_have_gaps = queue.unacked > 0 || queue.has_waiting_messages();
    Seq from = cold.from;
    for (Seq seq = from; may_have_gaps && seq < cold.to; ++seq) {
        if (!queue.order.is_taken_ahead(seq)) continue;
        if (from < seq) queue.changes.settle_run({from, seq - from});
        from = seq + 1;
    }
    if (from < cold.to) queue.changes.settle_run({from, cold.to - from});
    queue.persistents.remove(cold.count, cold.bytes, cold.body_bytes);
    add_dirty(queue, deadline);
}

}  // namespace lvt::broker
