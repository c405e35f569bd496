// ForwardedDelays: the messages that this node has sent to an exchange's delay queue elsewhere. A
// follower's count of that queue lags, so it can miss a message that is due, or include one that has
// arrived. Times are those of the MessageClock, and `leaders` is CoreContext::leaders_changed_at.
#pragma once

#include "protocol/base/clock.h"

#include <algorithm>
#include <cstdint>
#include <optional>

namespace lvt::broker {

class ForwardedDelays {
public:
    /// After this time, a follower's count is right.
    static constexpr std::uint64_t kLagMaxMs = 5000;

    /// `is_first` says that no other message is known to wait.
    void add(std::uint64_t due_ms, std::uint64_t now_ms, Milliseconds leaders, bool is_first) {
        if (!is_recent(now_ms)) {
            count_ = 0;
            complete_in_ = is_first ? std::optional(leaders) : std::nullopt;
        }
        ++count_;
        last_due_ms_ = std::max(last_due_ms_, due_ms);
    }
    /// Records that a due message has reached a queue of this node.
    void note_arrival() { count_ -= std::min<std::uint64_t>(count_, 1); }

    /// Returns true if a message is not due yet, or may be on its way back.
    bool any_waits(std::uint64_t now_ms) const {
        return now_ms < last_due_ms_ || (count_ > 0 && is_recent(now_ms));
    }
    /// Returns true if the delay queue can have no other messages than these.
    bool is_complete(std::uint64_t now_ms, Milliseconds leaders) const {
        return complete_in_ == leaders && is_recent(now_ms);
    }

private:
    bool is_recent(std::uint64_t now_ms) const {
        return last_due_ms_ != 0 && now_ms < last_due_ms_ + kLagMaxMs;
    }

    std::uint64_t last_due_ms_ = 0;
    std::uint64_t count_ = 0;
    /// After a change of leader, another node may have sent messages.
    std::optional<Milliseconds> complete_in_;
};

}  // namespace lvt::broker
