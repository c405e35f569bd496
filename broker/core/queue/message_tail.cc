#include "broker/core/queue/message_tail.h"

#include "broker/core/message/message_copy.h"

namespace lvt::broker {

void MessageTail::add(storage::Seq seq, const MessagePtr& message) {
    if (last_.size() == kMessagesMax) (void)last_.pop_front();
    MessagePreview seen;
    seen.position = seq;
    seen.body_bytes = message->body().size();
    seen.message = seen.body_bytes > kBodyMax ? copy_of(pool_, *message, kBodyMax) : message;
    last_.push_back(std::move(seen));
}

MessagePreviews MessageTail::messages(storage::Seq after, storage::Seq next_seq) const {
    MessagePreviews out;
    // The seqs of a queue that is not durable start again after a restart.
    if (after >= next_seq) after = 0;
    const std::size_t first = last_.find_place(
        last_.size(), [&](const MessagePreview& seen) { return seen.position <= after; });
    for (std::size_t i = first; i < last_.size(); ++i) out.messages.push_back(last_[i]);
    out.next = next_seq - 1;
    return out;
}

}  // namespace lvt::broker
