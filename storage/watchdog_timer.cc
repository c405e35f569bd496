#include "storage/watchdog_timer.h"

#include "protocol/base/assert.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include <cerrno>

namespace lvt::storage {

WatchdogTimer::WatchdogTimer() : timer_(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC)) {}

void WatchdogTimer::set(Milliseconds deadline) {
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(deadline);
    itimerspec value{};
    value.it_value.tv_sec = seconds.count();
    // Zero would turn it off.
    value.it_value.tv_nsec = std::chrono::nanoseconds(deadline - seconds).count() + 1;
    ASSERT(::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &value, nullptr) == 0);
}

void WatchdogTimer::wait() {
    std::uint64_t expirations = 0;
    while (::read(timer_.get(), &expirations, sizeof expirations) < 0) ASSERT(errno == EINTR);
}

}  // namespace lvt::storage
