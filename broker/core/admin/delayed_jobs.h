// These jobs browse and drop the messages that wait in an x-delayed-message exchange. Those are
// stored by their due time, and operators see them in the order of their arrival.
#pragma once

#include "broker/core/admin/peek_job.h"

#include <map>
#include <set>

namespace lvt::broker {

/// DelayedWindow collects copies of the first messages from a seq on. It reads only the pages that
/// can have one of them, and its size is limited by a number of messages and of bytes.
class DelayedWindow {
public:
    DelayedWindow(Paging& paging, storage::Seq from, storage::Seq end, std::uint64_t count)
        : paging_(paging), from_(from), end_(end), count_(count) {}

    /// Returns true if the window is complete. Otherwise a read of the queue has begun.
    bool fill(Queue& queue);
    const std::map<storage::Seq, QueuedMessage>& messages() const { return messages_; }
    /// The window has all messages before this seq.
    storage::Seq end() const { return end_; }

private:
    void add(const QueuedMessage& entry);

    Paging& paging_;
    storage::Seq from_;
    storage::Seq end_;
    std::uint64_t count_;
    std::uint64_t bytes_ = 0;
    std::map<storage::Seq, QueuedMessage> messages_;
    std::set<storage::PageId> read_pages_;
    std::shared_ptr<const PagedPeek> peek_;
};

class DelayedPeekJob final : public QueueJob {
public:
    DelayedPeekJob(
        AdminId id, const Queue& queue, CoreContext& core, Paging& paging, PeekMessages request);

    bool step(Queue& queue) override;
    AdminReply reply() override;

private:
    CoreContext& core_;
    Paging& paging_;
    const PeekMessages request_;
    const storage::Seq end_;
    DelayedWindow window_;
};

class DelayedDropJob final : public QueueJob {
public:
    DelayedDropJob(
        AdminId id, const Queue& queue, CoreContext& core, Paging& paging, MoveMessages request);

    bool step(Queue& queue) override;
    AdminReply reply() override;

private:
    /// Takes the wanted messages from the complete window, and notes the pages that may have them.
    void choose(const Queue& queue);
    /// Drops the chosen messages that are in memory. Returns false if it has requested a page.
    bool drop_chosen(Queue& queue);

    CoreContext& core_;
    Paging& paging_;
    MoveMessages request_;
    /// The messages in [at_, end_) are still to be examined.
    storage::Seq at_ = 0;
    storage::Seq end_;
    std::optional<DelayedWindow> window_;
    /// These messages of the last window are still to be dropped.
    std::set<storage::Seq> chosen_;
    std::set<storage::PageId> pages_;
    std::uint64_t dropped_ = 0;
};

}  // namespace lvt::broker
