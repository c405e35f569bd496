// QueueOrder holds the ready messages of a queue in the order of delivery. It exists on the queue's
// owner or leader, and can be rebuilt from the queue's record and the store.
//
//   head (in memory) | cold (on disk only) | tail (in memory)       all ascending by seq
//
// The cold range has only persistent messages that were never delivered, and takes no memory. Any
// other part of the head and the tail may be in pages (PagedRing).
//
// Messages are taken from the head. New messages go to the head while nothing is cold, and
// otherwise to the tail. A requeued message returns to the place of its seq. That is in the head,
// except for a message from take_ahead().
//
// A queue with priorities has one head per priority (PriorityRings), and takes from the highest
// that has any. It has a cold range only from before a start, or from before it had priorities. New
// messages go to their heads, and cold ones are lifted there one priority at a time (ColdLevels).
#pragma once

#include "broker/core/queue/cold_levels.h"
#include "broker/core/queue/cold_messages.h"
#include "broker/core/queue/priority_rings.h"
#include "broker/core/queue/resident_bytes.h"
#include "broker/core/record/seq_set.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

namespace lvt::broker {

class Repacker;

class QueueOrder {
public:
    /// `gauge` counts the bytes that all queues have in memory, each message once, and
    /// `ready_total` counts their ready messages. Both must outlive this object. `max_priority` 0
    /// means none.
    QueueOrder(std::uint64_t& gauge, std::uint64_t& ready_total, std::uint8_t max_priority = 0)
        : ready_total_(ready_total), resident_(gauge), head_(max_priority) {}
    ~QueueOrder() {
        ready_total_ -= ready();
        release_memory();
    }
    QueueOrder(const QueueOrder&) = delete;
    QueueOrder& operator=(const QueueOrder&) = delete;

    /// Restores the queue before anything is enqueued. `cold` has all messages below `next`. Unless
    /// `exact`, its count and body_bytes are estimates.
    void restore(storage::Seq next, ColdRange cold, bool exact);

    /// Makes the order of a stream count all its messages as cold. Nothing is ever taken from it.
    void count_as_cold(const ColdRange& all) {
        ready_total_ += all.count - cold_.range().count;
        cold_.set(all, true);
        next_seq_ = all.to;
    }
    void use_quorum_priorities() { head_.use_quorum_priorities(); }

    // The following functions add and take ready messages.

    /// Returns the seq that the next enqueued message gets.
    storage::Seq next_seq() const { return next_seq_; }
    /// Appends the message, and returns its seq.
    storage::Seq enqueue(MessagePtr&& message) {
        QueuedMessage entry;
        entry.message = std::move(message);
        return enqueue(std::move(entry));
    }
    storage::Seq enqueue(QueuedMessage&& entry);
    /// Puts delivered messages back into their places. They may be in any order.
    void requeue(std::vector<QueuedMessage> entries);
    /// Returns true if there is a first ready message and it can be taken now.
    bool has_first() const { return next_ring() != nullptr; }
    /// Requires has_first().
    const QueuedMessage& first() const { return next_ring()->front(); }
    /// Takes the first ready message, if it is in memory.
    std::optional<QueuedMessage> take();
    /// Takes the first ready message. Requires has_first().
    QueuedMessage take_next() { return take_from(*head_.next()); }
    /// Takes the first message of some priority, if `wanted(const QueuedMessage&)` accepts it.
    template <class Wanted>
    std::optional<QueuedMessage> take_first(Wanted&& wanted) {
        PagedRing* found = nullptr;
        head_.for_each([&](PagedRing& ring) {
            if (!found && ring.has_front() && wanted(ring.front())) found = &ring;
        });
        return found ? std::optional(take_from(*found)) : std::nullopt;
    }
    /// Returns the message in memory with the lowest seq from `seq` on, of any priority, or null.
    const QueuedMessage* find_from(storage::Seq seq) const;
    /// Takes out the message with this seq, if it is in memory.
    std::optional<QueuedMessage> take_at(storage::Seq seq);
    /// Takes a message out ahead of its turn, from memory or from the cold range. `copy` is the
    /// message as it was read. Returns nothing if it is in a page, or is not in the queue.
    std::optional<QueuedMessage> take_ahead(const QueuedMessage& copy, Recount& recount);
    /// Such a message is not ready.
    bool is_taken_ahead(storage::Seq seq) const {
        return taken_ahead_ && taken_ahead_->contains(seq);
    }
    /// A read of the cold range must skip such a message.
    bool has_left_cold(storage::Seq seq) const {
        return is_taken_ahead(seq) || (lifted_ && lifted_->contains(seq));
    }
    /// The record has `runs` and all messages below `floor` as settled.
    void forget_settled(const std::vector<storage::SeqRun>& runs, storage::Seq floor) {
        if (taken_ahead_) taken_ahead_->raise_floor(floor);
        if (!lifted_) return;
        for (const storage::SeqRun& run : runs) lifted_->erase_run(run);
    }
    /// Drops all ready messages, and returns their number.
    std::uint64_t purge();
    /// Returns true if the first message is in memory because it has been requeued in place.
    bool has_returned_first() const {
        return has_first() && first().acquired_count() > 0 && first().seq < delivered_end_;
    }
    /// Returns true if neither this leader nor an earlier one can have delivered the message.
    bool is_undelivered(storage::Seq seq) const {
        const QueuedMessage* const found = seq >= restored_end_ ? find_from(seq) : nullptr;
        return found && found->seq == seq && !found->delivered;
    }

    const PriorityRings& head() const { return head_; }
    /// Calls visit(const QueuedMessage&) for each ready message in memory, ascending per priority.
    template <class Visit>
    void for_each_resident(Visit&& visit) const {
        for_each_ring([&](const PagedRing& ring) { ring.for_each_resident(visit); });
    }
    /// Calls visit(const QueuePage&).
    template <class Visit>
    void for_each_page(Visit&& visit) const {
        for_each_ring([&](const PagedRing& ring) { ring.for_each_page(visit); });
    }

    // The following functions measure the ready messages.

    std::uint64_t ready() const { return head_.size() + cold_.range().count + tail_.size(); }
    std::uint64_t ready_bytes() const {
        return resident_.bytes() + cold_.range().bytes + paged_bytes_;
    }
    std::uint64_t ready_body_bytes() const { return body_bytes_ + cold_.range().body_bytes; }
    /// Returns the size of the ready messages in memory, by Message::charge().
    std::uint64_t resident_bytes() const { return resident_.bytes(); }
    /// These measure the ready messages that are in the store or in pages, and not in memory.
    std::uint64_t absent_count() const;
    std::uint64_t absent_bytes() const { return cold_.range().bytes + paged_bytes_; }
    /// These are ready() and ready_body_bytes() without the part that is only an estimate, so that
    /// a length limit drops nothing because of an estimate.
    std::uint64_t surely_ready() const { return ready() - cold_.unsure_count(); }
    std::uint64_t surely_ready_body_bytes() const {
        return ready_body_bytes() - cold_.unsure_body_bytes();
    }

    // Returns the part of the queue that is only in the store.

    const ColdRange& cold() const { return cold_.range(); }
    /// Returns the cold range without the messages that have left it.
    std::vector<storage::SeqRun> cold_runs() const;
    /// Returns true if the count of the cold messages is exact.
    bool counted() const { return cold_.exact(); }
    /// Returns true if no message is cold, in the tail or in a page.
    bool all_in_memory() const { return !behind_head_ && paged_bytes_ == 0; }
    /// Evicts ready messages that can be read from the store again: persistent ones below
    /// `stored_end` that were never delivered. The first `keep_bytes` stay. Returns the freed
    /// bytes.
    std::uint64_t page_out(storage::Seq stored_end, std::uint64_t keep_bytes);
    /// Pages in the cold range up to `covered`. `entries` must ascend, and none may be settled.
    Recount page_in(std::vector<QueuedMessage> entries, storage::Seq covered);
    /// Pages in cold messages of a queue with priorities. Those between them stay cold.
    Recount lift(std::vector<QueuedMessage> entries);
    /// Returns true if the cold range is read one priority at a time.
    bool reads_levels() const { return head_.has_priorities() && cold_.active(); }
    ColdLevels& levels() { return levels_; }
    /// Removes a message that has been read from the cold range for good.
    Recount take_cold(const QueuedMessage& entry);
    /// See ColdMessages::drop.
    bool drop_cold(storage::Seq seq);
    Recount discount_cold(storage::Seq seq) { return cold_.discount_average(seq); }
    /// Removes a message from the cold range as delivered, so it may be requeued later.
    Recount deliver_cold(const QueuedMessage& entry) {
        delivered_end_ = std::max(delivered_end_, entry.seq + 1);
        return take_cold(entry);
    }

    /// Takes out the messages that would be delivered last, for a page. Returns none if there are
    /// too few. With `keeps_requeued`, messages that have returned to their places stay, because
    /// late acks, claims and late deletes do not search pages. For `takes_front`, see
    /// PagedRing::page_out_front().
    std::vector<QueuedMessage> page_out_to(
        const PageCut& cut, bool keeps_requeued = false, bool takes_front = false);
    void repack(Repacker& repacker);
    /// Returns the page that is needed next or soon.
    std::optional<storage::PageId> wanted_page() const { return head_.wanted_page(); }
    void page_in(storage::PageId id, std::vector<QueuedMessage> entries);
    /// Pages in those of a page's `entries` that are at `positions`. Returns the others, which stay
    /// in the page.
    std::vector<QueuedMessage> page_in_only(
        storage::PageId id, std::vector<QueuedMessage> entries,
        const std::vector<storage::Seq>& positions);

    bool wants_page_in() const { return cold_.active() && head_.lowest().empty(); }
    /// Returns true if the store has more messages, and less than about `low_bytes` precede them.
    /// A value above kLowBytes counts as that.
    bool runs_low(std::uint64_t low_bytes = kLowBytes) const;
    /// Returns a level for which that is true. Requires reads_levels().
    std::optional<std::size_t> low_level() const {
        return levels_.running_low(count_of(kLowBytes));
    }
    /// Frees the capacity that an earlier backlog has left.
    void shrink_to_fit() {
        head_.shrink_to_fit();
        tail_.shrink_to_fit();
    }

private:
    static constexpr std::uint64_t kLowBytes = 512 * 1024;

    /// Returns about how many cold messages have so many bytes.
    std::size_t count_of(std::uint64_t bytes) const;
    /// Returns true if a message that is next in the order may be cold.
    bool awaits_level() const;
    /// Returns null if the first ready message is not in memory.
    const PagedRing* next_ring() const {
        if (behind_head_ && head_.has_priorities() && awaits_level()) [[unlikely]]
            return nullptr;
        return head_.next();
    }
    QueuedMessage take_from(PagedRing& ring);
    /// Returns whether a new message goes to the head although others wait behind it.
    bool overtakes(const Message& message);
    /// Updates the counts for a message that has been taken out.
    void uncount(const QueuedMessage& entry);
    template <class Visit>
    void for_each_ring(Visit&& visit) const {
        head_.for_each(visit);
        visit(tail_);
    }
    void note_what_is_behind() { behind_head_ = cold_.active() || !tail_.empty(); }
    /// Moves those of `entries` that belong into the cold range or the tail there.
    void requeue_taken_ahead(std::vector<QueuedMessage>& entries);
    /// Moves a message from memory to the cold range.
    void evict(const QueuedMessage& entry);
    /// Returns true if the message can be read from the store, and was never delivered.
    bool is_evictable(const QueuedMessage& entry, storage::Seq stored_end) const;
    void note_lifted(storage::Seq seq);
    void release_memory();

    std::uint64_t& ready_total_;
    ResidentBytes resident_;
    PriorityRings head_;
    ColdMessages cold_;
    ColdLevels levels_{head_, cold_.range()};
    /// It has only messages of the lowest level.
    PagedRing tail_;
    /// Some messages are cold or in the tail.
    bool behind_head_ = false;
    storage::Seq next_seq_ = 1;
    /// Every seq that was ever delivered is below this one.
    storage::Seq delivered_end_ = 0;
    /// An earlier leader or process may have delivered the seqs below this one.
    storage::Seq restored_end_ = 0;
    /// The seqs of the tail begin here.
    storage::Seq tail_from_ = 0;
    /// It is null until take_ahead() is used.
    std::unique_ptr<SeqSet> taken_ahead_;
    /// These messages in the cold range are not cold any more. It is null if there are none.
    std::unique_ptr<SeqSet> lifted_;
    /// This counts the bodies of the messages that are not cold.
    std::uint64_t body_bytes_ = 0;
    /// This counts the messages in pages, by Message::charge().
    std::uint64_t paged_bytes_ = 0;
};

/// Describes a part of a queue that is not in memory.
struct AbsentPart {
    /// This is the seq of its first message, or the requested seq if that is higher.
    storage::Seq from = 0;
    /// It is null if the part is cold.
    const QueuePage* page = nullptr;
};
/// Returns the first part that reaches beyond `from`. It is valid until the next read ends.
std::optional<AbsentPart> find_absent(const QueueOrder& order, storage::Seq from);

}  // namespace lvt::broker
