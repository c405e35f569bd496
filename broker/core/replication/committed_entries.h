// CommittedEntries: the entries that Raft has committed and that this node's own commits do not
// have yet. They can wait, because the shard's log is on disk. A message that is settled meanwhile
// is not written a second time.
#pragma once

#include "broker/core/commit/commit_builder.h"
#include "broker/core/queue/queue_record.h"
#include "cluster/raft/types.h"
#include "protocol/base/clock.h"

#include <deque>
#include <functional>
#include <optional>
#include <vector>

namespace lvt::broker {

class CommittedEntries {
public:
    /// Of an entry of the log; it must be there until write().
    using PayloadOf = std::function<ByteView(cluster::LogIndex)>;

    /// `said`: by its payload. `has_pieces`: of contents whose message may come later.
    void add(
        cluster::LogIndex index, cluster::Term term, std::vector<QueueLogEntry> said,
        bool has_pieces, Milliseconds now);
    /// Since when the oldest one waits.
    std::optional<Milliseconds> oldest() const;
    /// Those that came until then go into the next commit. Answers the last of them that does not stand amid the pieces of a message; 0: there is
    /// none. Only there may a log be cut, or a member go on from a copy: a copy has no pieces without their message.
    cluster::LogIndex write(
        Milliseconds came_until, const PayloadOf& payload_of, CommitBuilder& commits);
    /// Somebody else will have to say it again.
    void clear() { *this = {}; }

private:
    struct Entry {
        cluster::LogIndex index;
        std::vector<QueueLogEntry> said;
        bool has_pieces = false;
        bool is_amid = false;
        Milliseconds came{0};
    };

    /// Of each entry: all of its messages are settled by what comes behind them. What comes before is about others, which had the same places
    /// in their queue and were never agreed on.
    std::vector<bool> settled() const;

    std::deque<Entry> entries_;
    /// Pieces of this term wait for their message. The leader of a later one will not bring it.
    std::optional<cluster::Term> amid_in_;
};

}  // namespace lvt::broker
