#include "broker/core/stream/stream_reader.h"

#include "broker/core/message/stream_offset.h"

#include <algorithm>

namespace lvt::broker {

using storage::Seq;

namespace {

/// The size of a read is its share of this budget among all batches, within the bounds below.
constexpr std::size_t kAllBatchesBytes = 8 * 1024 * 1024;
constexpr std::size_t kBatchBytesMin = 16 * 1024;
constexpr std::size_t kBatchBytesMax = 1024 * 1024;
/// A seek by time bisects until at most this many messages remain to be examined.
constexpr Seq kSeekScanMax = 16;

bool is_seeking(const StreamCursor& cursor) {
    return cursor.place.from_ms != 0 && cursor.seek_end > cursor.place.next + kSeekScanMax;
}

bool passes_filter(const StreamCursor& cursor, const Message& message) {
    if (!cursor.filter) return true;
    const std::optional<ByteView> value = filter_value_of(message);
    if (!value) return cursor.matches_unfiltered;
    return std::binary_search(cursor.filter->begin(), cursor.filter->end(), *value);
}

/// Returns the first segment that has a message from this time on, or null.
const StreamSegment* segment_from(const StreamLog& log, std::uint64_t ms) {
    const std::vector<StreamSegment>& segments = log.record().segments();
    const auto found = std::ranges::lower_bound(segments, ms, {}, &StreamSegment::last_ms);
    return found == segments.end() ? nullptr : &*found;
}

bool has_read(const PagedPeek& batch, Seq seq) {
    return batch.is_done && batch.from <= seq && seq < batch.covered;
}

/// Returns true if the message was unreadable, and no operator has discarded it since.
bool is_stopped_at(const Queue& queue, const PagedPeek& batch, Seq seq) {
    if (queue.damaged_at == 0) return false;
    if (!batch.damage.empty()) return batch.from == seq;
    return std::ranges::binary_search(batch.unreadable, seq);
}

}  // namespace

QueuedMessage* StreamReader::fetch(Queue& queue, StreamCursor& cursor, Seq& seq) {
    if (seq >= queue.stream->resident_from()) return &queue.stream->at(seq);
    if (cursor.batch && is_stopped_at(queue, *cursor.batch, seq)) return nullptr;
    if (!cursor.batch || !has_read(*cursor.batch, seq)) {
        const auto shared = std::ranges::find_if(batches_, [&](const auto& one) {
            const auto batch = one.first == queue.uid ? one.second.lock() : nullptr;
            return batch && has_read(*batch, seq);
        });
        if (shared == batches_.end()) {
            cursor.wanted = seq;
            return nullptr;
        }
        cursor.batch = shared->second.lock();
    }
    std::vector<QueuedMessage>& entries = cursor.batch->entries;
    const std::size_t index = entries.empty() ? 0 : seq - entries.front().seq;
    if (index < entries.size() && entries[index].seq == seq) return &entries[index];
    const auto found = std::ranges::lower_bound(entries, seq, {}, &QueuedMessage::seq);
    if (found != entries.end() && found->seq == seq) return &*found;
    if (!is_stopped_at(queue, *cursor.batch, seq)) ++seq;
    return nullptr;
}

bool StreamReader::seek(Queue& queue, StreamCursor& cursor) {
    StreamPlace& place = cursor.place;
    if (cursor.seek_end == 0) {
        const StreamSegment* const segment = segment_from(*queue.stream, place.from_ms);
        cursor.start = std::max(cursor.start, segment ? segment->first : queue.stream->end());
        place.next = std::max(place.next, std::min(cursor.start, queue.committed_end()));
        if (!segment) place.from_ms = 0;
        cursor.seek_end = std::min(segment ? segment->end : 0, queue.committed_end());
    }
    while (is_seeking(cursor)) {
        Seq middle = place.next + (cursor.seek_end - place.next) / 2;
        const QueuedMessage* const entry = fetch(queue, cursor, middle);
        if (cursor.wanted != 0) return false;
        if (!entry)  // The message is damaged, so the rest is examined in order.
            cursor.seek_end = place.next;
        else if (entry->message->published_at_ms() < place.from_ms)
            place.next = middle + 1;
        else
            cursor.seek_end = middle;
    }
    return true;
}

QueuedMessage* StreamReader::find_next(Queue& queue, StreamCursor& cursor) {
    StreamPlace& place = cursor.place;
    const Seq end = queue.committed_end();
    cursor.wanted = 0;
    place.next = std::max({place.next, queue.stream->first(), std::min(cursor.start, end)});
    if (place.from_ms != 0 && !seek(queue, cursor)) return nullptr;
    const std::optional<std::uint64_t>& age_ms = queue.entry.settings.max_age_ms;
    while (place.next < end && !core_.work.is_over()) {
        const Seq seq = place.next;
        QueuedMessage* const entry = fetch(queue, cursor, place.next);
        if (!entry && place.next == seq) return nullptr;
        if (entry && entry->message->published_at_ms() >= place.from_ms) {
            place.from_ms = 0;
            const bool is_too_old =
                age_ms && entry->message->published_at_ms() + *age_ms < core_.wall_ms();
            if (!is_too_old && passes_filter(cursor, *entry->message)) return entry;
        }
        core_.work.add_stream_message(0);
        place.next = seq + 1;
    }
    if (place.next >= end) cursor.batch.reset();
    return nullptr;
}

/// All readers share one copy with the header. QueuedMessage::delivered marks that copy.
MessagePtr StreamReader::take(Queue& queue, StreamCursor& cursor, QueuedMessage& entry) {
    const Seq seq = entry.seq;
    const bool copies = !std::exchange(entry.delivered, true);
    core_.work.add_stream_message(copies ? entry.message->charge() : 0);
    if (copies) {
        MessagePtr copy =
            with_stream_offset(core_.pool, *entry.message, queue.stream->offset_of(seq));
        if (seq >= queue.stream->resident_from())
            queue.stream->replace(seq, std::move(copy));
        else
            entry.message = std::move(copy);
    }
    MessagePtr message = entry.message;
    cursor.place.next = seq + 1;
    if (cursor.batch && seq + 1 >= cursor.batch->covered) cursor.batch.reset();
    return message;
}

bool StreamReader::needs_read(const StreamCursor& cursor) {
    // The batch may have arrived in a turn that had no time or no credit left for this cursor.
    return cursor.wanted != 0 && !(cursor.batch && has_read(*cursor.batch, cursor.wanted));
}

void StreamReader::read(Queue& queue, StreamCursor& cursor) {
    cursor.batch.reset();
    std::erase_if(batches_, [](const auto& one) { return one.second.expired(); });
    const std::size_t share =
        std::clamp(kAllBatchesBytes / (batches_.size() + 1), kBatchBytesMin, kBatchBytesMax);
    const std::size_t bytes = is_seeking(cursor) ? 1 : share;
    cursor.batch = paging_.peek(queue, std::exchange(cursor.wanted, 0), bytes);
    cursor.last_read = ++reads_;
    batches_.emplace_back(queue.uid, cursor.batch);
}

}  // namespace lvt::broker
