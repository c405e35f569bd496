// WakeUps: schedules frames that wake a client whose event loop sleeps on its unsent acks.
#pragma once

#include "protocol/base/clock.h"

#include <optional>

namespace lvt::broker {

/// After each delivery and each ack, the intervals double from 1 ms up to about a second. So an ack
/// waits about as long as its task took.
class WakeUps {
public:
    void restart(Milliseconds now) {
        step_ = Milliseconds{1};
        next_ = now + step_;
    }
    void stop() { next_.reset(); }
    std::optional<Milliseconds> next() const { return next_; }

    /// Returns true if a wake-up is due, and schedules the next one.
    bool look(Milliseconds now) {
        if (!next_ || now < *next_) return false;
        step_ *= 2;
        next_.reset();
        if (step_ <= kLongest) next_ = now + step_;
        return true;
    }

private:
    static constexpr Milliseconds kLongest{1024};

    Milliseconds step_{0};
    std::optional<Milliseconds> next_;
};

}  // namespace lvt::broker
