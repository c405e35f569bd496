// QueueOrder: the messages that a queue hands out, and in which order. It belongs to the node that serves the queue, and can be made anew of the
// queue's record and the store.
//
//   head (in memory) | cold (on disk only) | tail (in memory)       all ascending by seq
//
// Of the head and of the tail, pages may lie in the scratch file (PagedRing): what the store does not have.
//
// Messages are taken from the head. A queue with priorities has a head for each (PriorityRings), and takes from the highest that has any.
// New messages go to the head too while nothing is cold, else to the tail. A returned message goes back to the place its seq gives it,
// which is always in the head: what is cold was never handed out. Only what was taken ahead of its turn may return further back.
#pragma once

#include "broker/core/queue/cold_messages.h"
#include "broker/core/queue/priority_rings.h"
#include "broker/core/queue/resident_bytes.h"
#include "broker/core/queue/seq_set.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

namespace lvt::broker {

class QueueOrder {
public:
    /// `gauge` counts the octets that all queues hold in memory, those of a message once, `ready_total` the messages that are ready; both
    /// must outlive it. 0: no priorities.
    QueueOrder(std::uint64_t& gauge, std::uint64_t& ready_total, std::uint8_t max_priority = 0)
        : ready_total_(ready_total), resident_(gauge), head_(max_priority) {}
    ~QueueOrder() {
        ready_total_ -= ready();
        release_memory();
    }
    QueueOrder(const QueueOrder&) = delete;
    QueueOrder& operator=(const QueueOrder&) = delete;

    /// From recovery, before anything is enqueued. What is cold is all that there is below `next`; `exact` false: count and body_bytes are
    /// no more than an estimate.
    void restore(storage::Seq next, ColdRange cold, bool exact);

    void use_quorum_priorities() { head_.use_quorum_priorities(); }

    // What is ready.

    /// The seq of the next message.
    storage::Seq next_seq() const { return next_seq_; }
    /// Appends; gives it the next seq.
    storage::Seq enqueue(MessagePtr&& message) {
        QueuedMessage entry;
        entry.message = std::move(message);
        return enqueue(std::move(entry));
    }
    storage::Seq enqueue(QueuedMessage&& entry);
    /// Puts back what was handed out, each to its place. Any order.
    void requeue(std::vector<QueuedMessage> entries);
    /// The first ready message, if there is one, can be taken.
    bool has_first() const { return next_ring() != nullptr; }
    /// Where has_first().
    const QueuedMessage& first() const { return next_ring()->front(); }
    /// The first ready message, if it is in memory.
    std::optional<QueuedMessage> take();
    /// As take(), where has_first().
    QueuedMessage take_next() { return take_from(*head_.next()); }
    /// Of the first messages of all priorities, one that `wanted(const QueuedMessage&)` accepts.
    template <class Wanted>
    std::optional<QueuedMessage> take_first(Wanted&& wanted) {
        PagedRing* found = nullptr;
        head_.for_each([&](PagedRing& ring) {
            if (!found && ring.has_front() && wanted(ring.front())) found = &ring;
        });
        return found ? std::optional(take_from(*found)) : std::nullopt;
    }
    /// The first one in memory whose seq is not below, of all priorities; null: there is none.
    const QueuedMessage* find_from(storage::Seq seq) const;
    /// Takes out the one of that seq, wherever it stands in memory.
    std::optional<QueuedMessage> take_at(storage::Seq seq);
    /// Takes a message out ahead of its turn, from memory or from the cold range. `copy` is the
    /// message as it was read. Returns nothing if it is in a page, or is not in the queue.
    std::optional<QueuedMessage> take_ahead(const QueuedMessage& copy, Recount& recount);
    /// A read from the store must skip such a message, because it is not ready.
    bool is_taken_ahead(storage::Seq seq) const {
        return taken_ahead_ && taken_ahead_->contains(seq);
    }
    /// All messages below `floor` are settled.
    void forget_taken_below(storage::Seq floor) {
        if (taken_ahead_) taken_ahead_->raise_floor(floor);
    }
    /// Drops all that is ready. Answers how many.
    std::uint64_t purge();

    /// What is in front.
    const PriorityRings& head() const { return head_; }
    /// Calls visit(const QueuedMessage&) for what is ready and in memory, ascending within a priority.
    template <class Visit>
    void for_each_resident(Visit&& visit) const {
        for_each_ring([&](const PagedRing& ring) { ring.for_each_resident(visit); });
    }
    /// Calls visit(const QueuePage&).
    template <class Visit>
    void for_each_page(Visit&& visit) const {
        for_each_ring([&](const PagedRing& ring) { ring.for_each_page(visit); });
    }

    // How much that is.

    std::uint64_t ready() const { return head_.size() + cold_.range().count + tail_.size(); }
    std::uint64_t ready_bytes() const {
        return resident_.bytes() + cold_.range().bytes + paged_bytes_;
    }
    /// Of their bodies alone.
    std::uint64_t ready_body_bytes() const { return body_bytes_ + cold_.range().body_bytes; }
    /// Of ready messages in memory, by Message::charge().
    std::uint64_t resident_bytes() const { return resident_.bytes(); }
    /// Of ready messages that are not in memory, in the store or in pages.
    std::uint64_t absent_count() const;
    std::uint64_t absent_bytes() const { return cold_.range().bytes + paged_bytes_; }
    /// ready() and ready_body_bytes() without what is only believed to be there: a limit drops nothing for its sake.
    std::uint64_t surely_ready() const { return ready() - cold_.unsure_count(); }
    std::uint64_t surely_ready_body_bytes() const {
        return ready_body_bytes() - cold_.unsure_body_bytes();
    }

    // What is on disk only.

    const ColdRange& cold() const { return cold_.range(); }
    /// All that is cold was counted.
    bool counted() const { return cold_.exact(); }
    /// Nothing of it is on disk only.
    bool all_in_memory() const { return !behind_head_ && paged_bytes_ == 0; }
    /// Forgets the content of ready messages that the store can give back: durable ones below `stored_end` that were never handed
    /// out, but for the first `keep_bytes`. Answers the octets that it freed.
    std::uint64_t page_out(storage::Seq stored_end, std::uint64_t keep_bytes);
    /// Makes cold the pages whose messages are all below `stored_end`, as far as they adjoin the
    /// cold range. Returns these pages, which the caller must drop. No page may be loading.
    std::vector<storage::PageId> release_pages(storage::Seq stored_end);
    /// Messages from the store, ascending, none settled, for the cold range up to `covered`.
    Recount page_in(std::vector<QueuedMessage> entries, storage::Seq covered);
    /// This one of them, which was read, is done with.
    Recount take_cold(const QueuedMessage& entry);
    /// See ColdMessages::drop.
    bool drop_cold(storage::Seq seq);
    /// ... or in somebody's hands, from where it may come back.
    Recount hand_out_cold(const QueuedMessage& entry) {
        handed_out_end_ = std::max(handed_out_end_, entry.seq + 1);
        return take_cold(entry);
    }

    /// Takes out messages for the page `id`, of what would be taken last. Nothing where there is not enough for one. `any`: also
    /// messages that were handed out before.
    std::vector<QueuedMessage> page_out_to(
        storage::PageId id, std::uint64_t keep_bytes, std::uint64_t page_bytes, bool any);
    /// After that: what stays moves to memory of its own, so that what has gone leaves whole chunks.
    void repack(MessagePool& pool);
    /// The page that is needed next, or soon.
    std::optional<storage::PageId> wanted_page() const {
        return gathering() ? std::nullopt : head_.wanted_page();
    }
    void page_in(storage::PageId id, std::vector<QueuedMessage> entries);
    /// Of a page's `entries`, those at `positions` are in memory again. Answers the others, which stay in it.
    std::vector<QueuedMessage> page_in_only(
        storage::PageId id, std::vector<QueuedMessage> entries,
        const std::vector<storage::Seq>& positions);

    bool wants_page_in() const {
        return cold_.active() && (head_.lowest().empty() || head_.has_priorities());
    }
    /// There is more in the store, and less than about kLowBytes in front of it.
    bool runs_low() const;

private:
    static constexpr std::uint64_t kLowBytes = 512 * 1024;

    /// With priorities, what is on disk must be known before anything is taken.
    bool gathering() const { return head_.has_priorities() && cold_.active(); }
    /// Null: the first ready message is not in memory.
    const PagedRing* next_ring() const {
        if (behind_head_ && gathering()) [[unlikely]]
            return nullptr;
        return head_.next();
    }
    QueuedMessage take_from(PagedRing& ring);
    /// Returns whether a new message goes to the head although others wait behind it.
    bool overtakes(const Message& message);
    /// It was taken out.
    void uncount(const QueuedMessage& entry);
    template <class Visit>
    void for_each_ring(Visit&& visit) const {
        head_.for_each(visit);
        visit(tail_);
    }
    void note_what_is_behind() { behind_head_ = cold_.active() || !tail_.empty(); }
    /// Removes from `entries` those that belong into the cold range or the tail, and puts them there.
    void requeue_taken_ahead(std::vector<QueuedMessage>& entries);
    /// From memory to what is cold.
    void swallow(const QueuedMessage& entry);
    /// Returns true if the store can give it back, and it was never delivered.
    bool is_evictable(const QueuedMessage& entry, storage::Seq stored_end) const;
    bool is_evictable(const QueuePage* page, storage::Seq stored_end) const;
    void release_memory();

    std::uint64_t& ready_total_;
    ResidentBytes resident_;
    PriorityRings head_;
    ColdMessages cold_;
    /// With priorities it is used only while something is cold, and has no pages. A quorum queue's
    /// tail may have pages from before its first message of high priority.
    PagedRing tail_;
    /// Something is cold, or in the tail.
    bool behind_head_ = false;
    storage::Seq next_seq_ = 1;
    /// Every seq that was ever handed out is below.
    storage::Seq handed_out_end_ = 0;
    /// The seqs of the tail begin here.
    storage::Seq tail_from_ = 0;
    /// It is null until take_ahead() is used.
    std::unique_ptr<SeqSet> taken_ahead_;
    /// Of what is not cold.
    std::uint64_t body_bytes_ = 0;
    /// In pages, by Message::charge().
    std::uint64_t paged_bytes_ = 0;
};

/// A part of a queue that is not in memory.
struct AbsentPart {
    /// The seq of its first message, or the seq that was asked for if that is higher.
    storage::Seq from = 0;
    /// It is null if the part is cold.
    const QueuePage* page = nullptr;
};
/// Returns the first part that reaches beyond `from`. It is valid until the next read ends.
std::optional<AbsentPart> find_absent(const QueueOrder& order, storage::Seq from);

}  // namespace lvt::broker
