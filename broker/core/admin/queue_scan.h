// QueueScan visits the ready messages of a queue in the order of their seqs. It reads those that
// are on disk a part at a time, without paging them in, so its memory does not grow with the queue.
#pragma once

#include "broker/core/delivery/paging.h"

#include <map>
#include <set>

namespace lvt::broker {

class QueueScan {
public:
    QueueScan(Paging& paging, storage::Seq from) : paging_(paging), at_(from) {}

    /// Must be called first in each turn. Requires that no read of the queue is in progress.
    void resume(const QueueOrder& order);
    /// Returns the next message that is in memory or has been read, or null. One that has been read
    /// is a copy, whose original may have left the queue since.
    const QueuedMessage* next(const QueueOrder& order) const;
    /// Returns the part that must be read before the message at `seq` is visited, or null.
    const AbsentPart* unread_before(storage::Seq seq) const {
        return unread_ && unread_->from < seq ? &*unread_ : nullptr;
    }
    void begin_read(Queue& queue, const AbsentPart& part);
    /// Continues behind the message at `seq`.
    void pass(storage::Seq seq);

    /// All messages before this seq have been visited.
    storage::Seq at() const { return at_; }
    /// Returns the copies that have been read and not yet passed.
    const std::map<storage::Seq, QueuedMessage>& copies() const { return copies_; }

private:
    std::optional<AbsentPart> first_unread(const QueueOrder& order) const;

    Paging& paging_;
    storage::Seq at_;
    std::optional<AbsentPart> unread_;
    std::shared_ptr<const PagedPeek> peek_;
    bool is_reading_cold_ = false;
    /// The cold messages before this seq have been read.
    storage::Seq cold_from_ = 0;
    std::set<storage::PageId> read_pages_;
    std::map<storage::Seq, QueuedMessage> copies_;
};

}  // namespace lvt::broker
