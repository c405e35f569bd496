// StreamPeekJob: browses a stream from an offset or a time. Its positions are offsets.
#pragma once

#include "broker/core/admin/queue_jobs.h"
#include "broker/core/message/message_preview.h"
#include "broker/core/stream/stream_reader.h"

#include <cstdint>

namespace lvt::broker {

class StreamPeekJob final : public QueueJob {
public:
    StreamPeekJob(AdminId id, storage::QueueUid queue, StreamReader& reader, PeekMessages request);

    bool step(Queue& queue) override;
    AdminReply reply() override;

private:
    StreamReader& reader_;
    const PeekMessages request_;
    StreamCursor cursor_;
    MessagePreviews seen_;
    std::uint64_t bytes_ = 0;
};

}  // namespace lvt::broker
