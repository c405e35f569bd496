// StreamLog: a stream at its owner or leader. StreamCursor: the position of one of its readers.
//
// The store has the messages. Memory has only the newest ones: those that the store cannot return
// yet, and a few more for consumers that are nearly up to date.
#pragma once

#include "broker/core/api/queue_settings.h"
#include "broker/core/api/stream_place.h"
#include "broker/core/queue/cold_messages.h"
#include "broker/core/queue/memory_share.h"
#include "broker/core/queue/page_codec.h"
#include "broker/core/queue/resident_bytes.h"
#include "broker/core/record/stream_record.h"
#include "protocol/base/ring.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace lvt::broker {

class StreamLog {
public:
    /// `gauge` counts the memory of all queues' messages, and must outlive this object.
    explicit StreamLog(std::uint64_t& gauge, std::uint64_t initial_offset = 0)
        : initial_offset_(initial_offset), resident_(gauge) {}
    ~StreamLog() { evict_below(end_); }
    StreamLog(const StreamLog&) = delete;
    StreamLog& operator=(const StreamLog&) = delete;

    /// Rebuilds a new log whose messages [first, end) are in the store. `record` may be null.
    void restore(
        const StreamRecord* record, storage::Seq first, storage::Seq end, std::uint64_t now_ms);
    /// Returns the message's seq.
    storage::Seq append(MessagePtr&& message, const QueueSettings& settings);
    /// Removes the messages below `floor` for good.
    void drop_below(storage::Seq floor);
    /// The offset counts from 0, whatever the initial one is. Without one, the name is forgotten.
    /// Returns false if nothing has changed.
    bool set_offset(ByteView name, std::optional<std::uint64_t> offset);
    /// Returns what the next commit must add to the stream's record.
    std::vector<StreamRecord::Counts> take_changes();

    /// The stream has the messages [first(), end()). The newest ones may not be committed yet.
    storage::Seq first() const { return first_; }
    storage::Seq end() const { return end_; }
    /// These convert between a seq and the offset that clients see.
    std::uint64_t offset_of(storage::Seq seq) const { return initial_offset_ + seq - 1; }
    storage::Seq seq_at(std::uint64_t offset) const {
        return offset - std::min(offset, initial_offset_) + 1;
    }
    std::uint64_t first_offset() const { return offset_of(first_); }
    std::uint64_t next_offset() const { return offset_of(end_); }
    /// Returns the segments, sizes and remembered offsets, including uncommitted changes.
    const StreamRecord& record() const { return record_; }
    /// Describes all messages in the way that QueueOrder counts them.
    ColdRange range() const;

    /// The messages from this seq on are in memory.
    storage::Seq resident_from() const { return end_ - newest_.size(); }
    std::uint64_t resident_bytes() const { return resident_.bytes(); }
    /// Requires that the message is in memory.
    QueuedMessage& at(storage::Seq seq) { return newest_[seq - resident_from()]; }
    /// Replaces a message in memory by a copy.
    void replace(storage::Seq seq, MessagePtr copy);
    /// Frees the memory of the messages below `seq`, oldest first, until `keep_bytes` remain.
    void evict_below(storage::Seq seq, std::uint64_t keep_bytes = 0);

    /// This is the Ticket of the last append.
    std::uint64_t last_ticket = 0;
    /// The broker has no store, so all messages stay in memory and need no commit.
    bool is_in_memory = false;
    /// This is resident_bytes() after the stream's last run, as a part of that of all streams.
    MemoryShare kept;

private:
    const std::uint64_t initial_offset_;
    StreamRecord record_;
    storage::Seq first_ = 1;
    storage::Seq end_ = 1;
    Ring<QueuedMessage> newest_;
    ResidentBytes resident_;
    /// These have changed since the last commit.
    std::vector<StreamSegment> changed_segments_;
    std::set<Bytes, std::less<>> changed_names_;
};

struct StreamCursor {
    /// Returns the offset of the next message that the reader examines.
    std::uint64_t offset(const StreamLog& log) const {
        return log.offset_of(std::max(place.next, start));
    }
    /// Returns how many messages of the stream the reader has not examined yet.
    std::uint64_t lag(const StreamLog& log) const {
        return log.next_offset() - std::clamp(offset(log), log.first_offset(), log.next_offset());
    }

    storage::QueueUid queue;
    StreamPlace place;
    /// The reader skips the messages below this seq as they become committed. Until then a failover
    /// may give their seqs to newer messages, so `place` stays behind.
    storage::Seq start = 0;
    /// While place.from_ms is set, the first message that is new enough is at or before this seq.
    storage::Seq seek_end = 0;

    /// The stream remembers the reader's position under this name, unless it is empty.
    Bytes name;
    /// This is the seq that the reader has last stored under its name.
    storage::Seq remembered = 0;
    /// A message must have one of these filter values, which are sorted.
    std::optional<std::vector<Bytes>> filter;
    bool matches_unfiltered = false;

    /// These messages were read from the store, or are being read. Cursors may share them.
    std::shared_ptr<PagedPeek> batch;
    /// The reader waits for a read from this seq on, unless it is 0.
    storage::Seq wanted = 0;
    /// This numbers the reader's last read, so that readers take turns.
    std::uint64_t last_read = 0;
};

}  // namespace lvt::broker
