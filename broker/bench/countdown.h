// Countdown is a latch between threads. GCC 16's std::latch and semaphores would tie the program to
// a newer C++ runtime than Debian's.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>

namespace lvt::broker::load {

class Countdown {
public:
    explicit Countdown(std::ptrdiff_t count = 0) : count_(count), seen_(count) {}

    /// The count may fall below zero.
    void count_down() {
        const std::lock_guard lock(mutex_);
        --count_;
        changed_.notify_all();
    }
    /// Waits until the count has reached zero.
    void wait() {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return count_ <= 0; });
    }
    /// Waits until the count has changed since the previous call, or the time has passed.
    void wait_for_change(std::chrono::nanoseconds time) {
        std::unique_lock lock(mutex_);
        changed_.wait_for(lock, time, [this] { return count_ != seen_; });
        seen_ = count_;
    }

private:
    std::mutex mutex_;
    std::condition_variable changed_;
    std::ptrdiff_t count_;
    std::ptrdiff_t seen_;
};

}  // namespace lvt::broker::load
