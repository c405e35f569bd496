// PagedRing: messages in the order of their seqs, of which the middle may be out of memory, in pages.
//
//   front (in memory) | pages, ascending | back (in memory)
//
// It is taken from the front only. What is returned goes to the place that its seq gives it: what belongs behind the first page waits
// until that comes back.
#pragma once

#include "broker/core/queue/sorted_ring.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace lvt::broker {

/// A page of a queue.
struct QueuePage {
    storage::PageId id;
    /// Its messages are in [from, to).
    storage::Seq from = 0;
    storage::Seq to = 0;
    std::uint64_t count = 0;
    /// These measure its persistent messages by Message::charge(), and their bodies alone.
    std::uint64_t persistent_bytes = 0;
    std::uint64_t persistent_body_bytes = 0;
    /// These persistent messages were delivered before.
    std::vector<storage::SeqRun> delivered;
};

/// Returns true if the message must stay in memory until its commit is durable. The persistent
/// messages below `stored_end` are durable.
inline bool awaits_commit(const QueuedMessage& entry, storage::Seq stored_end) {
    return entry.seq >= stored_end && entry.message->persistent();
}

/// Says which messages may become a page. Sizes are by Message::charge().
struct PageCut {
    storage::PageId id;
    /// This much stays in memory at the front.
    std::uint64_t keep_bytes = 0;
    std::uint64_t page_bytes = 0;
    /// See awaits_commit().
    storage::Seq stored_end = UINT64_MAX;
};

/// Appends a seq that is above all those in `runs`.
void append_seq(std::vector<storage::SeqRun>& runs, storage::Seq seq);

class PagedRing {
public:
    bool empty() const { return front_.empty() && !paged_; }
    std::size_t size() const { return front_.size() + (paged_ ? paged_->size() : 0); }
    void shrink_to_fit() { front_.shrink_to_fit(); }
    /// The first one is in memory.
    bool has_front() const { return !front_.empty(); }
    QueuedMessage& front() { return front_.front(); }
    const QueuedMessage& front() const { return front_.front(); }
    void push_back(QueuedMessage&& entry) {
        (paged_ ? paged_->back : front_).push_back(std::move(entry));
    }
    QueuedMessage pop_front() { return front_.pop_front(); }
    /// The first one in memory whose seq is not below; null: there is none.
    const QueuedMessage* find_from(storage::Seq seq) const;
    /// Returns true if more than `count` messages are below `seq`. A page counts as enough.
    bool has_more_below(storage::Seq seq, std::size_t count) const {
        return count < front_.size() ? front_.has_more_below(seq, count)
                                     : paged_ && paged_->pages.front().from < seq;
    }
    /// Takes out the one of that seq. Nothing: it is not here, or in a page.
    std::optional<QueuedMessage> take_at(storage::Seq seq);
    /// Calls visit(QueuedMessage&) for what is in memory on both sides of the pages.
    template <class Visit>
    void for_each_outside_pages(Visit&& visit) {
        front_.for_each(visit);
        if (paged_) paged_->back.for_each(visit);
    }
    /// Puts back what was taken from here: ascending by seq.
    void merge(std::vector<QueuedMessage> entries);
    void clear();
    /// Calls visit(const QueuedMessage&) for what is in memory; ascending, but for what waits for its page.
    template <class Visit>
    void for_each_resident(Visit&& visit) const {
        front_.for_each(visit);
        if (!paged_) return;
        std::as_const(paged_->held).for_each(visit);
        std::as_const(paged_->back).for_each(visit);
    }

    // Pages.

    bool has_pages() const { return paged_ != nullptr; }
    std::uint64_t paged_count() const { return paged_ ? paged_->count : 0; }
    /// The page that is needed next: nothing is left in front of it, or less than it holds.
    std::optional<storage::PageId> wanted_page() const {
        if (!paged_ || front_.size() >= paged_->pages.front().count) return std::nullopt;
        return paged_->pages.front().id;
    }
    template <class Visit>
    void for_each_page(Visit&& visit) const {
        if (!paged_) return;
        for (std::size_t i = 0; i < paged_->pages.size(); ++i) visit(paged_->pages[i]);
    }
    bool begins_with(storage::PageId id) const { return paged_ && paged_->pages.front().id == id; }
    /// Takes out the messages of a page, behind those that are in pages already. Returns none if there are too few.
    /// Messages below `kept_below` that were delivered before stay in memory.
    std::vector<QueuedMessage> page_out(const PageCut& cut, storage::Seq kept_below);
    /// Works like page_out(), but takes what is in front of the pages, which must not be loading.
    std::vector<QueuedMessage> page_out_front(const PageCut& cut);
    /// The messages of the first page, in memory again.
    void page_in(std::vector<QueuedMessage> entries);
    /// Of the messages of any page these are in memory again, and the `rest` stays in it; if that is nothing, the page has gone. False: it is
    /// not here.
    bool shrink_page(
        storage::PageId id, std::vector<QueuedMessage>& chosen,
        const std::vector<QueuedMessage>& rest);

    // Requires that nothing of it is in pages.

    /// See SortedRing::flat().
    Ring<QueuedMessage>& flat() { return front_.flat(); }
    void push_front(QueuedMessage entry) { front_.push_front(std::move(entry)); }

private:
    struct Paged {
        Ring<QueuePage> pages;
        SortedRing back;
        /// Each belongs behind the first message of the first page.
        SortedRing held;
        /// Of the pages' messages.
        std::uint64_t count = 0;

        std::size_t size() const { return back.size() + held.size() + count; }
    };

    SortedRing front_;
    /// Null where there are no pages.
    std::unique_ptr<Paged> paged_;
};

}  // namespace lvt::broker
