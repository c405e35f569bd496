// Reads messages that the journal has and the store has not yet.
#pragma once

#include "storage/journal_index.h"
#include "storage/live_index.h"

#include <algorithm>
#include <functional>

namespace lvt::storage {

/// What DurableStore::read() was asked.
struct ColdRead {
    QueueUid queue;
    Seq from = 0;
    Seq to = 0;
    std::size_t bytes_max = 0;
};

/// Answers the newest index.
using NewestLive = std::function<std::shared_ptr<const LiveIndex>()>;

class JournalReader {
public:
    using Visit = std::function<Result<void>(Lsn lsn, ByteView record)>;
    /// Where commits come from.
    struct Sources {
        /// Visits the commits in (after, last].
        std::function<Result<void>(Lsn after, Lsn last, const Visit& visit)> commits;
        /// A piece of a content that is not in the journal any more; nothing where it is nowhere.
        std::function<Result<std::optional<Bytes>>(std::uint64_t body_id, std::uint32_t part)>
            retired_piece;
    };

    /// Shows the messages of the commits in (after, last] to the visitor, and keeps in mind where those are that it wants.
    Result<void> recover(const Sources& from, Lsn after, Lsn last, RecoveryVisitor& visitor);
    /// Keeps in mind where the messages of later commits are too, up to `last`.
    Result<void> follow(const Sources& from, Lsn last);
    /// Commits up to this one are no longer in the journal.
    void forget(Lsn last) {
        index_.forget(last);
        last_ = std::max(last_, last);
    }

    /// No message of the queue that read() can give has a seq below; nothing where it has none.
    std::optional<Seq> first(QueueUid queue) const { return index_.first(queue); }
    /// The messages of the journal in [from, to). Settled ones may be among them. A message whose content is
    /// missing has an empty one, unless `live` knows it to be dead.
    Result<ColdBatch> read(const Sources& from, const ColdRead& read, const NewestLive& live);
    /// Octets that were read since the last call in vain: they belonged to other queues, or to messages that nobody wants. Begins
    /// anew where there are more than `limit`.
    bool wasted_more_than(std::uint64_t limit) {
        if (wasted_bytes_ <= limit) return false;
        wasted_bytes_ = 0;
        return true;
    }

private:
    struct Found {
        StoredMessage message;
        /// Not 0 where the content is in pieces, and not read yet.
        std::uint64_t body_id = 0;
        std::uint64_t content_bytes = 0;
    };

    Result<void> show(const Sources& from, Lsn lsn, MessageEntry& entry, RecoveryVisitor& visitor);
    Result<void> find_all(
        const Sources& from, const ColdRead& read, std::vector<Found>& found, Seq& covered);
    Result<void> find(
        const Sources& from, const ColdRead& read, Lsn begin, Lsn end, std::vector<Found>& found);
    Result<std::optional<Bytes>> read_content(
        const Sources& from, std::uint64_t body_id, std::uint64_t bytes) const;
    Result<std::optional<Bytes>> read_piece(
        const Sources& from, std::uint64_t body_id, std::uint32_t part) const;

    JournalIndex index_;
    /// Up to here it knows the journal.
    Lsn last_;
    std::uint64_t wasted_bytes_ = 0;
};

/// Adds what `older` has, up to where it is covered. Both begin at the same seq; what is in both counts once.
void merge(ColdBatch& batch, ColdBatch older);

}  // namespace lvt::storage
