// JournalReader reads messages that are in the journal and have not been retired yet.
#pragma once

#include "storage/journal/journal_index.h"
#include "storage/live_index.h"

#include <algorithm>
#include <functional>

namespace lvt::storage {

/// Returns the newest LiveIndex.
using NewestLive = std::function<std::shared_ptr<const LiveIndex>()>;

class JournalReader {
public:
    /// Supplies the commits and pieces that the reader needs.
    struct Sources {
        /// Visits the commits in (after, last].
        std::function<Result<void>(Lsn after, Lsn last, const CommitVisitor& visit)> commits;
        /// Visits the slices in order.
        std::function<Result<void>(std::span<const JournalSlice>, const SliceVisitor& visit)>
            slices;
        /// Returns a piece that has left the journal, or nothing if the store lacks it too.
        std::function<Result<std::optional<Bytes>>(std::uint64_t body_id, std::uint32_t part)>
            retired_piece;
    };

    explicit JournalReader(std::size_t index_bytes = JournalIndex::kDefaultBudgetBytes)
        : index_(index_bytes) {}

    /// Passes the messages of the commits in (after, last] to the visitor, and indexes those that
    /// it keeps.
    Result<void> recover(const Sources& from, Lsn after, Lsn last, RecoveryVisitor& visitor);
    /// Indexes the messages of later commits, up to `last`.
    Result<void> follow(const Sources& from, Lsn last);
    /// Indexes the commits up to this one, which it need not read.
    Result<void> follow(const Sources& from, const CommitOutline& last);
    /// Forgets the commits up to `last`, which have left the journal.
    void forget(Lsn last) {
        index_.forget(last);
        last_ = std::max(last_, last);
    }

    const JournalIndex& index() const { return index_; }
    /// Returns the journal's messages in the requested range, which may include settled ones. A
    /// message whose content is missing gets an empty one, or is left out if `live` says it is
    /// dead.
    Result<ColdBatch> read(const Sources& from, const ColdRead& read, const NewestLive& live);
    /// Returns true, and resets the count, if more than `limit` bytes have been read in vain. Such
    /// bytes belonged to other queues or to unwanted messages.
    bool wasted_more_than(std::uint64_t limit) {
        if (wasted_bytes_ <= limit) return false;
        wasted_bytes_ = 0;
        return true;
    }

private:
    class Finds;

    Result<void> show(const Sources& from, Lsn lsn, MessageEntry& entry, RecoveryVisitor& visitor);
    Result<void> find_all(const Sources& from, const ColdRead& read, Finds& finds, Seq& covered);
    static Result<void> find_in_commits(
        const Sources& from, const ColdRead& read, Lsn begin, Lsn end, Finds& finds);
    Result<std::optional<Bytes>> read_content(
        const Sources& from, std::uint64_t body_id, std::uint64_t bytes) const;
    Result<std::optional<SharedBytes>> read_piece(
        const Sources& from, std::uint64_t body_id, std::uint32_t part) const;

    JournalIndex index_;
    /// The index covers the journal up to this commit.
    Lsn last_;
    std::uint64_t wasted_bytes_ = 0;
};

/// Merges `older` into `batch`, which then covers no more than `older` does. Both must begin at the
/// same seq. A message that is in both appears once.
void merge(ColdBatch& batch, ColdBatch older);

}  // namespace lvt::storage
