// BackgroundJobs runs work that blocks, such as reading an old store, beside an event loop. Each job
// has a thread of its own.
#pragma once

#include "broker/net/io/event_loop.h"

#include <atomic>
#include <functional>
#include <thread>
#include <vector>

namespace lvt::broker {

class BackgroundJobs {
public:
    using Reply = std::function<void(bool succeeded)>;

    /// The loop must outlive it.
    explicit BackgroundJobs(EventLoop& loop) : loop_(loop) {}
    /// Waits for all jobs. The loop must have stopped.
    ~BackgroundJobs() {
        is_stopping_ = true;
        for (std::thread& thread : threads_) thread.join();
    }
    BackgroundJobs(const BackgroundJobs&) = delete;
    BackgroundJobs& operator=(const BackgroundJobs&) = delete;

    /// Only the loop's thread may call it. `name` is the name of the job's thread.
    void start(const char* name, std::function<void()> job);
    /// Only a job may call it. It runs `request` on the loop, and blocks until that has replied.
    /// Returns the reply, or false if the destructor has begun.
    bool ask(std::function<void(Reply)> request);
    bool is_stopping() const { return is_stopping_; }

private:
    EventLoop& loop_;
    std::atomic<bool> is_stopping_{false};
    std::vector<std::thread> threads_;
};

}  // namespace lvt::broker
