// JournalIndex locates each queue's messages in the journal, so that they can be read before they
// are retired.
//
// An entry covers a stretch of commits, not one message. Each queue has at most one entry of 24
// bytes per kStretchBytes of journal, so the index stays small even if many queues alternate.
#pragma once

#include "storage/record.h"

#include <map>
#include <unordered_map>

namespace lvt::storage {

class JournalIndex {
public:
    static constexpr std::uint64_t kStretchBytes = 512 * 1024;

    /// The commits [begin, end] hold the queue's messages from the seq `first` up to the next
    /// stretch.
    struct Stretch {
        Seq first = 0;
        Lsn begin;
        Lsn end;
    };
    /// Locates a message that was written after one with a higher seq.
    struct Late {
        Seq seq = 0;
        Lsn lsn;
    };
    /// Begins the next commit. The caller then adds its entries in order.
    void begin_commit(Lsn lsn, std::size_t record_bytes);
    void add(const MessageEntry& message);
    void add(const PieceEntry& piece);
    /// Forgets a content that no message needs.
    void forget_body(std::uint64_t body_id) { bodies_.erase(body_id); }
    /// Forgets the commits up to `last`, which have left the journal.
    void forget(Lsn last);

    bool empty() const { return queues_.empty(); }
    /// Returns a lower bound of the queue's seqs in the journal, or nothing if it has none there.
    std::optional<Seq> first(QueueUid queue) const;
    /// Returns the stretches in ascending order, starting with the one that may hold `from`.
    std::span<const Stretch> stretches(QueueUid queue, Seq from) const;
    /// Returns the queue's late messages, ascending by seq.
    std::span<const Late> late(QueueUid queue) const;
    /// Returns whether a message in the journal may need this content.
    bool knows_body(std::uint64_t body_id) const { return bodies_.contains(body_id); }
    /// Returns the commit that holds the piece, if it is in the journal.
    std::optional<Lsn> find_piece(std::uint64_t body_id, std::uint32_t part) const;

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
        /// This has the commit of each part. Commits up to forgotten_ do not count.
        std::map<std::uint32_t, Lsn> pieces;
        /// This commit has the message that the content belongs to.
        Lsn message;
    };

    void add(const Target& target);

    std::unordered_map<QueueUid, Queue> queues_;
    std::unordered_map<std::uint64_t, Body> bodies_;
    Lsn forgotten_;
    Lsn lsn_;
    /// This counts the bytes of all commits before the current one.
    std::uint64_t position_ = 0;
    std::uint64_t next_position_ = 0;
};

}  // namespace lvt::storage
