// QueueBrowse reads the ready messages of a queue as a consumer would get them, with the core's peek
// requests. So nothing is delivered, counted, requeued or recorded.
#pragma once

#include "broker/core/core.h"
#include "broker/core/message/message_preview.h"
#include "broker/core/queue/queue_entry.h"
#include "broker/net/lanes/core_thread.h"
#include "broker/testkit/recorder.h"

#include <memory>
#include <vector>

namespace lvt::testkit {

/// Only the core's thread may call it.
class QueueBrowse : public std::enable_shared_from_this<QueueBrowse> {
public:
    /// Requires that the node has the queue's messages. The browse goes on only while the core's
    /// thread runs.
    QueueBrowse(
        const broker::Core& core, broker::CoreThread& thread, const Clock& clock,
        const Recorder& recorder, const broker::QueueEntry& queue, std::uint64_t count);

    /// Begins to read at this position.
    void read_from(storage::Seq position);
    bool is_done() const { return state_ == State::done; }
    /// Returns true if the queue was deleted or has moved meanwhile.
    bool has_failed() const { return state_ == State::failed; }
    const std::vector<broker::MessagePreview>& messages() const { return messages_; }

private:
    enum class State : std::uint8_t { reading, done, failed };

    void take(const broker::AdminReply& reply);
    /// Adds the messages that the SQS endpoint has, which no peek request finds.
    void add_fetched_ahead();
    void sort_by_priority(const broker::Queue& queue);

    const broker::Core& core_;
    broker::CoreThread& thread_;
    const Clock& clock_;
    const Recorder& recorder_;
    const Bytes vhost_;
    const Bytes name_;
    const storage::QueueUid uid_;
    const std::uint64_t count_;
    bool has_priorities_;
    State state_ = State::reading;
    broker::MessagePool pool_;
    std::vector<broker::MessagePreview> messages_;
    /// The endpoint had these messages at the start, and may requeue them meanwhile.
    std::vector<broker::MessagePreview> fetched_ahead_;
};

}  // namespace lvt::testkit
