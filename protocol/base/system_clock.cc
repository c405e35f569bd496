#include "protocol/base/clock.h"

#include <ctime>

namespace lvt {

namespace {

/// Not through std::chrono's clocks: their way through another library costs a lonely message more than the reading.
Milliseconds read_clock(clockid_t clock) {
    timespec time{};
    ::clock_gettime(clock, &time);
    return std::chrono::duration_cast<Milliseconds>(
        std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec));
}

}  // namespace

// CLOCK_BOOTTIME counts the time for which the machine was suspended, and CLOCK_MONOTONIC does not.
// A leader's lease must run out during a suspension, because the other nodes keep running.
Time SystemClock::now() const { return {read_clock(CLOCK_BOOTTIME), read_clock(CLOCK_REALTIME)}; }

}  // namespace lvt
