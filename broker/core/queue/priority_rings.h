// PriorityRings holds ready messages in one ring per priority. The next message is the first of the
// highest priority that has any.
#pragma once

#include "broker/core/queue/paged_ring.h"

#include <optional>
#include <utility>
#include <vector>

namespace lvt::broker {

class PriorityRings {
public:
    /// `max_priority` is 0 for a queue without priorities.
    explicit PriorityRings(std::uint8_t max_priority) : higher_(max_priority) {}

    bool has_priorities() const { return !higher_.empty(); }
    /// Gives the rings the two priorities of a quorum queue. The high ring is added when it gets
    /// its first message, so a queue whose publishers use no priorities stays a plain one.
    void use_quorum_priorities() { quorum_ = true; }
    /// Returns whether a quorum queue treats the message as one of high priority.
    bool is_high(const Message& message) const { return quorum_ && message.priority() >= kHigh; }
    void add_high_ring() { higher_.resize(1); }
    /// Makes the two priorities of a quorum queue take their next turns as they would in `other`.
    void continue_run_of(const PriorityRings& other) { high_run_ = other.high_run_; }
    /// Returns the ring of priority 0, which is the only one in a queue without priorities.
    PagedRing& lowest() { return lowest_; }
    const PagedRing& lowest() const { return lowest_; }
    /// The rings are numbered by their levels, from 0 for the lowest.
    std::size_t levels() const { return higher_.size() + 1; }
    const PagedRing& ring(std::size_t level) const {
        return level == 0 ? lowest_ : higher_[level - 1];
    }
    std::size_t level_of(const Message& message) const;
    /// Returns the lowest and the highest priority of the messages of a level.
    std::pair<std::uint8_t, std::uint8_t> priorities_of(std::size_t level) const;
    bool takes_turns() const { return quorum_; }
    std::uint64_t size() const { return lowest_.size() + higher_count_; }

    [[gnu::always_inline]] void put(QueuedMessage&& entry) {
        if (higher_.empty() && !is_high(*entry.message)) return lowest_.push_back(std::move(entry));
        put_by_priority(std::move(entry));
    }
    /// Puts messages that were taken back into their places. They may be in any order.
    void merge(std::vector<QueuedMessage> entries);
    /// Returns the ring with the next message, or null if there is none or it is in a page.
    const PagedRing* next() const {
        if (higher_count_ > 0) [[unlikely]]
            return highest();
        return lowest_.has_front() ? &lowest_ : nullptr;
    }
    PagedRing* next() { return const_cast<PagedRing*>(std::as_const(*this).next()); }
    QueuedMessage take_front(PagedRing& ring) {
        if (higher_count_ > 0) [[unlikely]] {
            const bool is_higher = &ring != &lowest_;
            higher_count_ -= is_higher ? 1 : 0;
            high_run_ = is_higher && higher_count_ > 0 ? high_run_ + 1 : 0;
        }
        return ring.pop_front();
    }
    /// Takes out the message with this seq, if it is in memory.
    std::optional<QueuedMessage> take_at(storage::Seq seq);
    void clear();

    /// Calls visit(PagedRing&) for each ring, the lowest first.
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
    /// Returns the page that is needed next or soon.
    std::optional<storage::PageId> wanted_page() const;
    /// Returns a page that holds the first message of some priority.
    std::optional<storage::PageId> hidden_page() const;
    void shrink_to_fit() {
        lowest_.shrink_to_fit();
        for (PagedRing& ring : higher_) ring.shrink_to_fit();
    }

private:
    static constexpr std::uint8_t kHigh = 5;
    /// A quorum queue delivers a normal message after this many of high priority.
    static constexpr std::uint64_t kHighRunMax = 2;

    void put_by_priority(QueuedMessage&& entry);
    const PagedRing* highest() const;

    PagedRing lowest_;
    /// These are the rings of the priorities from 1 on.
    std::vector<PagedRing> higher_;
    std::uint64_t higher_count_ = 0;
    /// Counts the messages that were taken from higher rings in a row.
    std::uint64_t high_run_ = 0;
    bool quorum_ = false;
};

}  // namespace lvt::broker
