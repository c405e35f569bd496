// DiscardJob reads all messages of a queue that are only on disk, and settles the unreadable ones.
#pragma once

#include "broker/core/admin/queue_jobs.h"

#include <memory>

namespace lvt::broker {

class DiscardJob final : public QueueJob {
public:
    DiscardJob(AdminId id, const Queue& queue, CoreContext& core, Paging& paging)
        : QueueJob(id, queue.uid), core_(core), paging_(paging), end_(queue.order.cold().to) {}

    bool step(Queue& queue) override;
    AdminReply reply() override { return reply_; }
    bool handles_damage() const override { return true; }

private:
    void discard(Queue& queue, storage::Seq seq);

    CoreContext& core_;
    Paging& paging_;
    /// The messages in [at_, end_) are still to be read.
    storage::Seq at_ = 0;
    const storage::Seq end_;
    std::shared_ptr<const PagedPeek> peek_;
    AdminReply reply_;
};

}  // namespace lvt::broker
