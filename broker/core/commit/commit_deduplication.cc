// These parts of CommitBuilder store deduplication IDs.
#include "broker/core/commit/commit_builder.h"
#include "broker/core/queue/duplicate_filter.h"

namespace lvt::broker {

void CommitBuilder::add_deduplication_id(
    Queue& queue, const DeduplicationId& id, std::optional<std::uint64_t> message,
    Milliseconds deadline) {
    add_dirty(queue, deadline);
    const auto parts = DeduplicationRecord::parts_of(id);
    if (message && queue.entry.replicated)
        return attached_ids_.push_back({*message, &queue, parts});
    for (const QueueChanges::Counts& part : parts) queue.changes.note_counts(part);
}

void CommitBuilder::add_filter_id(Queue& queue, const FilterId& id, Milliseconds deadline) {
    add_dirty(queue, deadline);
    const auto parts = DeduplicationRecord::parts_of(id);
    if (queue.entry.replicated)
        return attached_ids_.push_back({messages_added_ - 1, &queue, parts});
    for (const QueueChanges::Counts& part : parts) queue.changes.note_counts(part);
}

void CommitBuilder::release_ids(Queue& queue, storage::SeqRun run) {
    queue.duplicates->release(run);
    queue.entry.count_ids();
}

void CommitBuilder::forget_deduplication_ids(
    Queue& queue, std::uint64_t through, Milliseconds deadline) {
    queue.changes.note_counts(DeduplicationRecord::forget_through(through));
    add_dirty(queue, deadline);
}

void CommitBuilder::AttachedId::write_to(storage::RecordWriter& record) const {
    for (const QueueChanges::Counts& part : parts)
        record.counts(queue->uid, part.seq, part.delivery_count, part.return_count);
}

void CommitBuilder::write_attached_ids(
    storage::RecordWriter& record, cluster::NodeId shard, std::uint64_t message) {
    for (auto at = attached_ids_.begin(); at != attached_ids_.end() && at->message <= message;) {
        if (at->queue->entry.home == shard) {
            at->write_to(record);
            at = attached_ids_.erase(at);
        } else {
            ++at;
        }
    }
}

void CommitBuilder::write_earlier_ids(ShardLog& log, std::uint64_t end) {
    for (; !attached_ids_.empty() && attached_ids_.front().message < end;
         attached_ids_.pop_front()) {
        const AttachedId& attached = attached_ids_.front();
        attached.write_to(log.writer(attached.queue->entry.home));
    }
}

}  // namespace lvt::broker
