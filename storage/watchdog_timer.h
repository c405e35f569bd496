// WatchdogTimer: one thread sleeps until a deadline, which another one may move without waking it.
#pragma once

#include "protocol/base/clock.h"
#include "protocol/base/owned_fd.h"

namespace lvt::storage {

/// Any thread.
class WatchdogTimer {
public:
    WatchdogTimer();

    /// False where the system had no descriptor for it. Nothing else may be called then.
    bool works() const { return timer_.get() >= 0; }
    /// By the monotonic clock. A deadline that has passed unnoticed is forgotten.
    void set(Milliseconds deadline);
    /// Until the deadline that was set last. Once for each set(), at most.
    void wait();

private:
    OwnedFd timer_;
};

}  // namespace lvt::storage
