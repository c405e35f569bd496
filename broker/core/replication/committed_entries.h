// CommittedEntries: the entries that Raft has committed and that this node's own commits do not
// have yet. They can wait, because the shard's log is on disk. A message that is settled meanwhile
// is not written a second time.
#pragma once

#include "broker/core/commit/commit_builder.h"
#include "broker/core/record/queue_record.h"
#include "cluster/raft/types.h"
#include "protocol/base/clock.h"

#include <deque>
#include <functional>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

namespace lvt::broker {

class CommittedEntries {
public:
    /// An entry waits at most this many intervals for its messages to be settled.
    static constexpr int kIntervalsMax = 10;

    /// Returns the payload of a log entry. The entry must stay in the log until it is written.
    using PayloadOf = std::function<ByteView(cluster::LogIndex)>;

    /// `commits` receives the entries, and must outlive this object.
    CommittedEntries(PayloadOf payload_of, CommitBuilder& commits, Milliseconds interval)
        : payload_of_(std::move(payload_of)), commits_(commits), interval_(interval) {}

    /// `changes` is the decoded payload. `has_pieces` says that the payload has pieces of a large
    /// message, whose own record may come in a later entry. An entry that `is_continued` is written
    /// together with the next one.
    void add(
        cluster::LogIndex index, cluster::Term term, std::vector<QueueLogEntry> changes,
        bool has_pieces, Milliseconds now, bool is_continued = false);
    /// Returns the time at which write_due() has work, or nothing if no entry is waiting.
    std::optional<Milliseconds> deadline() const;
    /// Estimates the memory of the waiting entries, including their payloads in the log.
    std::size_t bytes() const { return bytes_; }
    /// Drops the waiting entries, when a copy from another member replaces them.
    void clear();

    // The following functions add the oldest entries to the next commit. They return the last of
    // them that is not between the pieces of a message, or 0 if there is none. Only there may a log
    // be cut or a member resume from a copy, because a copy has no pieces without their message.

    /// An entry is due within one interval. While the shard is busy and its consumers settle
    /// messages, an entry with unsettled ones waits longer, and so do the entries after it.
    cluster::LogIndex write_due(Milliseconds now);
    /// Leaves at most `bytes_max`, and goes on up to the next entry with an unsettled message.
    cluster::LogIndex write_down_to(std::size_t bytes_max);

private:
    struct Entry {
        cluster::LogIndex index;
        std::vector<QueueLogEntry> changes;
        bool has_pieces = false;
        bool is_mid_message = false;
        bool is_continued = false;
        Milliseconds added_at{0};
        std::size_t bytes = 0;
    };
    /// These are the seqs of a queue that the waiting entries settle, and in how many changes.
    struct Settled {
        SeqSet seqs;
        std::size_t changes = 0;
    };
    /// This says how many of an entry's messages have to be written.
    enum class Needed { none, some, all };
    /// These are the messages that a commit records as settled instead of storing them.
    using Skipped = std::unordered_map<storage::QueueUid, std::vector<storage::SeqRun>>;

    cluster::LogIndex write_while(const std::function<bool(const Entry&, Needed)>& is_due);
    Needed needed_of(const Entry& entry) const;
    /// Returns the payload without its settled messages. Returns nothing if it would keep a message
    /// in pieces, whose size only the reader of those pieces knows.
    std::optional<Bytes> without_settled(ByteView payload, Skipped& skipped) const;
    /// Removes the seqs from `settled_` if the change settles any.
    void forget(const QueueLogEntry& change);

    PayloadOf payload_of_;
    CommitBuilder& commits_;
    const Milliseconds interval_;
    std::deque<Entry> entries_;
    std::size_t bytes_ = 0;
    std::unordered_map<storage::QueueUid, Settled> settled_;
    /// The shard counts as consumed until this time, because an entry has settled messages.
    Milliseconds consumed_until_{0};
    Milliseconds next_check_{0};
    /// The term whose pieces still wait for their message. A later term's leader will not send it.
    std::optional<cluster::Term> pieces_term_;
};

}  // namespace lvt::broker
