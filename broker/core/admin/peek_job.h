// PeekJob: browses the messages of a queue, in memory and on disk. It neither removes them nor
// marks them as redelivered.
#pragma once

#include "broker/core/admin/queue_jobs.h"
#include "broker/core/admin/queue_scan.h"
#include "broker/core/message/message_preview.h"

namespace lvt::broker {

/// Returns true if a request has found or examined enough. `bytes` is the size of what it examined.
bool is_peek_full(const PeekMessages& request, const MessagePreviews& seen, std::uint64_t bytes);
bool matches_search(const PeekMessages& request, const Message& message);
AdminReply peek_reply(MessagePreviews seen);

class PeekJob final : public QueueJob {
public:
    PeekJob(AdminId id, storage::QueueUid queue, Paging& paging, PeekMessages request)
        : QueueJob(id, queue), request_(std::move(request)), scan_(paging, request_.from) {}

    bool step(Queue& queue) override;
    AdminReply reply() override;

private:
    bool is_full() const;
    void examine(const QueuedMessage& entry);

    const PeekMessages request_;
    QueueScan scan_;
    MessagePreviews seen_;
    std::uint64_t bytes_ = 0;
    std::size_t reads_ = 0;
};

}  // namespace lvt::broker
