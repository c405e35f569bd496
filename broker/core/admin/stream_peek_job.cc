#include "broker/core/admin/stream_peek_job.h"

#include "broker/core/admin/peek_job.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

namespace lvt::broker {

StreamPeekJob::StreamPeekJob(
    AdminId id, storage::QueueUid queue, StreamReader& reader, PeekMessages request)
    : QueueJob(id, queue), reader_(reader), request_(std::move(request)) {}

bool StreamPeekJob::step(Queue& queue) {
    constexpr std::uint64_t kOffsetMax = std::numeric_limits<std::int64_t>::max();
    const StreamLog& log = *queue.stream;
    if (cursor_.place.next == 0)
        cursor_.place = {log.seq_at(std::min(request_.from, kOffsetMax)), request_.from_time_ms};
    while (!is_peek_full(request_, seen_, bytes_)) {
        QueuedMessage* const entry = reader_.find_next(queue, cursor_);
        if (!entry) {
            if (cursor_.wanted != 0) reader_.read(queue, cursor_);
            return cursor_.place.next >= queue.committed_end();
        }
        ++seen_.scanned;
        bytes_ += entry->message->charge();
        const std::uint64_t offset = log.offset_of(entry->seq);
        MessagePtr message = reader_.take(queue, cursor_, *entry);
        const std::uint64_t body_bytes = message->body().size();
        if (matches_search(request_, *message))
            seen_.messages.push_back({offset, std::move(message), body_bytes});
    }
    if (cursor_.place.next < queue.committed_end()) seen_.next = cursor_.offset(log);
    return true;
}

AdminReply StreamPeekJob::reply() { return peek_reply(std::move(seen_)); }

}  // namespace lvt::broker
