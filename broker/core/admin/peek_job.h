// PeekJob: browses the messages of a queue, in memory and on disk. It neither removes them nor
// marks them as redelivered.
#pragma once

#include "broker/core/admin/queue_jobs.h"
#include "broker/core/message/message_preview.h"

#include <map>
#include <set>

namespace lvt::broker {

/// Returns true if a request has found or examined enough. `bytes` is the size of what it examined.
bool is_peek_full(const PeekMessages& request, const MessagePreviews& seen, std::uint64_t bytes);
bool matches_search(const PeekMessages& request, const Message& message);
AdminReply peek_reply(MessagePreviews seen);

class PeekJob final : public QueueJob {
public:
    PeekJob(AdminId id, storage::QueueUid queue, Paging& paging, PeekMessages request)
        : QueueJob(id, queue), paging_(paging), request_(std::move(request)), at_(request_.from) {}

    bool step(Queue& queue) override;
    AdminReply reply() override;

private:
    bool is_full() const;
    void examine(const QueuedMessage& entry);
    void take_read();
    std::optional<AbsentPart> first_unread(const QueueOrder& order) const;
    void begin_read(Queue& queue, const AbsentPart& part);

    Paging& paging_;
    const PeekMessages request_;
    MessagePreviews seen_;
    /// All messages before this seq have been examined.
    storage::Seq at_;
    std::uint64_t bytes_ = 0;
    std::size_t reads_ = 0;
    std::shared_ptr<const PagedPeek> peek_;
    bool is_reading_cold_ = false;
    /// These messages have been read, and wait until those before them are examined.
    std::map<storage::Seq, QueuedMessage> read_;
    std::set<storage::PageId> read_pages_;
    /// The cold messages before this seq have been read.
    storage::Seq cold_from_ = 0;
};

}  // namespace lvt::broker
