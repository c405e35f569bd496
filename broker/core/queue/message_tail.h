// MessageTail keeps the latest messages of a queue for an operator who watches it. It exists only
// while requests for it keep coming.
#pragma once

#include "broker/core/message/message_preview.h"
#include "protocol/base/clock.h"
#include "protocol/base/ring.h"

namespace lvt::broker {

class MessageTail {
public:
    /// The tail is dropped after this time without a request.
    static constexpr Milliseconds kKeptFor{10'000};

    void add(storage::Seq seq, const MessagePtr& message);
    /// Returns the messages after `after`, ascending. `next_seq` is the queue's next seq.
    MessagePreviews messages(storage::Seq after, storage::Seq next_seq) const;

    void asked(Milliseconds now) { asked_at_ = now; }
    Milliseconds end() const { return asked_at_ + kKeptFor; }

private:
    /// Beyond this many messages, the oldest is dropped.
    static constexpr std::size_t kMessagesMax = 100;
    /// A longer body is truncated, so that the tail uses little memory.
    static constexpr std::size_t kBodyMax = 64 * 1024;

    MessagePool pool_;
    Ring<MessagePreview> last_;
    Milliseconds asked_at_{0};
};

}  // namespace lvt::broker
