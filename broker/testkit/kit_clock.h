// KitClock: the time of messages and queues under the kit. Its wall time can be frozen and
// advanced, and never goes back. Its monotonic time is the machine's.
#pragma once

#include "protocol/base/clock.h"

#include <mutex>
#include <optional>

namespace lvt::testkit {

/// Any thread may use it.
class KitClock final : public Clock {
public:
    KitClock() {
        const Time real = system_.now();
        origin_ = real.wall - real.monotonic;
    }

    Time now() const override {
        const std::lock_guard lock(mutex_);
        return read();
    }
    /// Returns the sum of all advances.
    Milliseconds offset() const {
        const std::lock_guard lock(mutex_);
        return offset_;
    }
    bool is_frozen() const {
        const std::lock_guard lock(mutex_);
        return frozen_at_.has_value();
    }
    void set_frozen(bool frozen) {
        const std::lock_guard lock(mutex_);
        const Time time = read();
        origin_ = time.wall - time.monotonic;
        frozen_at_ = frozen ? std::optional(time.wall) : std::nullopt;
    }
    void advance(Milliseconds by) {
        const std::lock_guard lock(mutex_);
        (frozen_at_ ? *frozen_at_ : origin_) += by;
        offset_ += by;
    }

private:
    Time read() const {
        const Milliseconds monotonic = system_.now().monotonic;
        return {monotonic, frozen_at_.value_or(origin_ + monotonic)};
    }

    SystemClock system_;
    mutable std::mutex mutex_;
    /// This is the wall time minus the monotonic time, while the clock runs.
    Milliseconds origin_{0};
    std::optional<Milliseconds> frozen_at_;
    Milliseconds offset_{0};
};

}  // namespace lvt::testkit
