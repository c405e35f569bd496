// Broker::Running: what a leveret::Broker owns.
#pragma once

#include "broker/app/embedding.h"

namespace leveret {

struct Broker::Running {
    Running() = default;
    ~Running();
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;

    /// Returns when the broker has stopped, even if another thread has begun that.
    void stop();
    /// Fails in a forked child, and within a callback of any broker, whose thread must not wait.
    Result<void> check_may_wait() const;

    std::mutex stop_mutex;
    lvt::broker::OwningProcess owner;
    std::unique_ptr<lvt::broker::HostLogSink> host_log;
    lvt::SystemClock clock;
    std::unique_ptr<lvt::broker::RecentLog> log;
    std::unique_ptr<lvt::broker::Application> application;
};

}  // namespace leveret
