// MessageTail: the last messages that came into a queue, for somebody who watches it. It exists while it is asked for.
#pragma once

#include "broker/core/message/message_preview.h"
#include "protocol/base/clock.h"
#include "protocol/base/ring.h"

namespace lvt::broker {

class MessageTail {
public:
    /// It goes when it was not asked for so long.
    static constexpr Milliseconds kKeptFor{10'000};

    void add(storage::Seq seq, const MessagePtr& message);
    /// Those behind `after`, ascending. `next_seq`: of the queue.
    MessagePreviews messages(storage::Seq after, storage::Seq next_seq) const;

    void asked(Milliseconds now) { asked_at_ = now; }
    Milliseconds end() const { return asked_at_ + kKeptFor; }

private:
    /// More are forgotten from the front.
    static constexpr std::size_t kMessagesMax = 100;
    /// A longer body is cut, so that who watches holds little memory.
    static constexpr std::size_t kBodyMax = 64 * 1024;

    MessagePool pool_;
    Ring<MessagePreview> last_;
    Milliseconds asked_at_{0};
};

}  // namespace lvt::broker
