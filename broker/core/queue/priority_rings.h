// PriorityRings: ready messages by priority, a ring for each. The next one is the first of the highest priority that has any.
#pragma once

#include "broker/core/queue/paged_ring.h"

#include <optional>
#include <vector>

namespace lvt::broker {

class PriorityRings {
public:
    /// 0: no priorities.
    explicit PriorityRings(std::uint8_t max_priority) : higher_(max_priority) {}

    bool has_priorities() const { return !higher_.empty(); }
    /// Of priority 0: the only ring where there are no priorities.
    PagedRing& lowest() { return lowest_; }
    const PagedRing& lowest() const { return lowest_; }
    std::uint64_t size() const { return lowest_.size() + higher_count_; }

    [[gnu::always_inline]] void put(QueuedMessage&& entry) {
        if (higher_.empty()) return lowest_.push_back(std::move(entry));
        put_by_priority(std::move(entry));
    }
    /// Puts back what was taken, each to its place. Any order.
    void merge(std::vector<QueuedMessage> entries);
    /// The ring that the next message stands in; null: there is none, or it is in a page.
    const PagedRing* next() const {
        if (higher_count_ > 0) [[unlikely]]
            return highest();
        return lowest_.has_front() ? &lowest_ : nullptr;
    }
    PagedRing* next() { return const_cast<PagedRing*>(std::as_const(*this).next()); }
    QueuedMessage take_front(PagedRing& ring) {
        if (&ring != &lowest_) [[unlikely]]
            --higher_count_;
        return ring.pop_front();
    }
    /// The one of that seq, wherever it stands in memory.
    std::optional<QueuedMessage> take_at(storage::Seq seq);
    void clear();

    /// Calls visit(PagedRing&) for each, the lowest first.
    template <class Visit>
    void for_each(Visit&& visit) {
        visit(lowest_);
        for (PagedRing& ring : higher_) visit(ring);
    }
    template <class Visit>
    void for_each(Visit&& visit) const {
        visit(lowest_);
        for (const PagedRing& ring : higher_) visit(ring);
    }
    /// Calls visit(const Message&) for the first message of each priority.
    template <class Visit>
    void for_each_first(Visit&& visit) const {
        for_each([&](const PagedRing& ring) {
            if (ring.has_front()) visit(*ring.front().message);
        });
    }
    /// The page that is needed next, or soon.
    std::optional<storage::PageId> wanted_page() const;
    /// The page that holds the first message of some priority.
    std::optional<storage::PageId> hidden_page() const;

private:
    void put_by_priority(QueuedMessage&& entry);
    const PagedRing* highest() const;

    PagedRing lowest_;
    /// Priorities from 1 on.
    std::vector<PagedRing> higher_;
    std::uint64_t higher_count_ = 0;
};

}  // namespace lvt::broker
