// JournalIndex locates each queue's messages in the journal, so that they can be read before they
// are retired.
//
// While the index is within its budget, it has an exact entry for each run of a queue's messages.
// Beyond that, an entry covers whole commits, and each queue gets at most one per kStretchBytes of
// journal.
#pragma once

#include "storage/journal/commit_outline.h"
#include "storage/live_index.h"

#include <map>
#include <unordered_map>

namespace lvt::storage {

class JournalIndex {
public:
    static constexpr std::uint64_t kStretchBytes = 512 * 1024;
    static constexpr std::size_t kDefaultBudgetBytes = 16 * 1024 * 1024;

    /// Holds the queue's messages from the seq `first` up to the next stretch. They are in slice()
    /// if the stretch is exact, and otherwise somewhere in the commits [begin, end()].
    struct Stretch {
        bool is_exact() const { return offset != 0; }
        JournalSlice slice() const { return {begin, offset, length, crc_before, crc_after}; }
        Lsn end() const { return Lsn{begin.value() + (is_exact() ? 0 : length)}; }

        Seq first = 0;
        Lsn begin;
        std::uint32_t offset = 0;
        /// This counts the bytes of an exact stretch, and otherwise the commits after `begin`.
        std::uint32_t length : 31 = 0;
        /// Another queue's stretch has the same slice, and counts its bytes.
        bool is_repeat : 1 = false;
        std::uint32_t crc_before = 0;
        std::uint32_t crc_after = 0;
    };
    /// Locates a message that was written after one with a higher seq.
    struct Late {
        Seq seq = 0;
        Lsn lsn;
    };

    explicit JournalIndex(std::size_t budget_bytes = kDefaultBudgetBytes)
        : budget_bytes_(budget_bytes) {}

    /// Requires that the LSNs ascend from call to call.
    void add(const CommitOutline& commit);
    void add(const PiecePlace& piece) { bodies_[piece.body_id].pieces[piece.part] = piece.slice; }
    /// Forgets a content that no message needs.
    void forget_body(std::uint64_t body_id) { bodies_.erase(body_id); }
    /// Forgets the commits up to `last`, which have left the journal.
    void forget(Lsn last);

    bool empty() const { return queues_.empty(); }
    /// Returns the memory of the stretches, without spare capacity.
    std::size_t memory_bytes() const { return stretches_ * sizeof(Stretch); }
    /// Returns true if so many queues alternate that even the inexact stretches take much memory.
    bool is_too_large() const { return memory_bytes() > 2 * budget_bytes_; }
    /// Estimates the bytes of live messages. It omits the stretches that are partly settled or not
    /// exact, and judges a shared slice by its first queue. So it tends to be low.
    std::uint64_t live_bytes(const LiveIndex& live) const;
    /// Returns a lower bound of the queue's seqs in the journal, or nothing if it has none there.
    std::optional<Seq> first(QueueUid queue) const;
    /// Returns the stretches in ascending order, starting with the one that may hold `from`.
    std::span<const Stretch> stretches(QueueUid queue, Seq from) const;
    /// Returns the queue's late messages, ascending by seq.
    std::span<const Late> late(QueueUid queue) const;
    /// Returns whether a message in the journal may need this content.
    bool knows_body(std::uint64_t body_id) const { return bodies_.contains(body_id); }
    /// Locates the piece, if it is in the journal.
    std::optional<JournalSlice> find_piece(std::uint64_t body_id, std::uint32_t part) const;

private:
    struct Queue {
        std::vector<Stretch> stretches;
        std::vector<Late> late;
        Seq high = 0;
        /// The queue's last stretch begins at this byte position.
        std::uint64_t position = 0;
    };

    /// Locates a content that is stored in pieces.
    struct Body {
        /// This locates each part. Commits up to forgotten_ do not count.
        std::map<std::uint32_t, JournalSlice> pieces;
        /// This commit has the message that the content belongs to.
        Lsn message;
        /// This is the message's place in its last queue.
        Target target;
    };

    void add(const MessageRun& run, bool is_repeat);
    void add_stretch(Queue& queue, Stretch stretch, const JournalSlice& slice);

    std::size_t budget_bytes_;
    std::size_t stretches_ = 0;
    std::unordered_map<QueueUid, Queue> queues_;
    std::unordered_map<std::uint64_t, Body> bodies_;
    Lsn forgotten_;
    /// This counts the bytes of all commits before the current one.
    std::uint64_t position_ = 0;
};

}  // namespace lvt::storage
