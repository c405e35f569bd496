// SortedRing: messages in memory, in the order of their seqs.
//
// A requeued message returns to its place, and in a ring all messages on one side of that place must
// move. So returned messages wait in a tree until there are enough of them to share this cost.
#pragma once

#include "broker/core/queue/consumer.h"
#include "protocol/base/prefetch.h"
#include "protocol/base/ring.h"

#include <map>
#include <memory>
#include <optional>
#include <vector>

namespace lvt::broker {

class SortedRing {
public:
    bool empty() const { return ring_.empty(); }
    std::size_t size() const { return ring_.size() + (waiting_ ? waiting_->size() : 0); }
    QueuedMessage& front() { return ring_.front(); }
    const QueuedMessage& front() const { return ring_.front(); }
    /// Requires that its seq is above all others.
    void push_back(QueuedMessage&& entry) { ring_.push_back(std::move(entry)); }
    /// Requires that its seq is below all others.
    void push_front(QueuedMessage&& entry) { ring_.push_front(std::move(entry)); }
    QueuedMessage pop_front() {
        // Messages that have waited have left the processor's caches.
        if (ring_.size() > kPrefetchAhead) __builtin_prefetch(ring_[kPrefetchAhead].message.get());
        QueuedMessage entry = ring_.pop_front();
        if (waiting_) [[unlikely]]
            restore_front();
        return entry;
    }
    /// Adds messages with any seqs. Requires that they ascend.
    void merge(std::vector<QueuedMessage> entries);
    std::optional<QueuedMessage> take_at(storage::Seq seq);
    void clear() { *this = {}; }
    void shrink_to_fit() { ring_.empty() ? ring_.clear() : ring_.fit(); }

    /// Returns the first message whose seq is not below `seq`, or null.
    const QueuedMessage* find_from(storage::Seq seq) const;
    /// Returns true if more than `count` messages are below `seq`.
    bool has_more_below(storage::Seq seq, std::size_t count) const;
    /// Calls visit(QueuedMessage&) in ascending order. It must not change the seq.
    template <class Self, class Visit>
    void for_each(this Self& self, Visit&& visit) {
        std::size_t at = 0;
        if (self.waiting_) {
            for (auto& [seq, entry] : std::forward_like<Self&>(*self.waiting_)) {
                while (at < self.ring_.size() && self.ring_[at].seq < seq) visit(self.ring_[at++]);
                visit(entry);
            }
        }
        while (at < self.ring_.size()) visit(self.ring_[at++]);
    }

    /// Moves all messages to their places, for access by index until the next merge().
    Ring<QueuedMessage>& flat() {
        if (waiting_) move_to_ring({});
        return ring_;
    }

private:
    /// Moves the first waiting message to the ring if it precedes all others.
    void restore_front();
    /// Moves `entries` and all waiting messages to the ring.
    void move_to_ring(std::vector<QueuedMessage> entries);

    /// Its first message is the first of all.
    Ring<QueuedMessage> ring_;
    /// It is null instead of empty.
    std::unique_ptr<std::map<storage::Seq, QueuedMessage>> waiting_;
};

/// Returns the index of the first message whose seq is not below `seq`.
std::size_t position_in(const Ring<QueuedMessage>& ring, storage::Seq seq);

}  // namespace lvt::broker
