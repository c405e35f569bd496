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
#include <vector>

namespace lvt::broker {

class CommittedEntries {
public:
    /// Returns the payload of a log entry. The entry must stay in the log until write().
    using PayloadOf = std::function<ByteView(cluster::LogIndex)>;

    /// `changes` is the decoded payload. `has_pieces` says that the payload has pieces of a large
    /// message, whose own record may come in a later entry.
    void add(
        cluster::LogIndex index, cluster::Term term, std::vector<QueueLogEntry> changes,
        bool has_pieces, Milliseconds now);
    /// Returns the time at which the oldest waiting entry was added.
    std::optional<Milliseconds> oldest() const;
    /// Adds the entries that arrived up to `added_until` to the next commit. Returns the last of
    /// them that is not between the pieces of a message, or 0 if there is none. Only there may a
    /// log be cut or a member resume from a copy, because a copy has no pieces without their
    /// message.
    cluster::LogIndex write(
        Milliseconds added_until, const PayloadOf& payload_of, CommitBuilder& commits);
    /// Drops the waiting entries, when a copy from another member replaces them.
    void clear() { *this = {}; }

private:
    struct Entry {
        cluster::LogIndex index;
        std::vector<QueueLogEntry> changes;
        bool has_pieces = false;
        bool is_mid_message = false;
        Milliseconds added_at{0};
    };

    /// These are the messages of an entry that no later entry settles.
    struct Unsettled {
        std::unordered_map<storage::QueueUid, SeqSet> seqs;
        bool is_all = true;
    };

    /// Returns the unsettled messages of each entry up to `added_until`. Earlier entries do not
    /// count: they refer to other messages, which had the same seqs and were never committed.
    std::vector<Unsettled> unsettled(Milliseconds added_until) const;
    /// Returns the payload with only these messages, and the others as settled. Returns nothing if
    /// it would keep a message in pieces, whose size only the reader of those pieces knows.
    static std::optional<Bytes> with_only(const Unsettled& kept, ByteView payload);

    std::deque<Entry> entries_;
    /// The term whose pieces still wait for their message. A later term's leader will not send it.
    std::optional<cluster::Term> pieces_term_;
};

}  // namespace lvt::broker
