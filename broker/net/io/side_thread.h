// SideThread runs long computations for an event loop, one at a time and in order. Its thread
// starts with the first of them.
#pragma once

#include "broker/net/io/event_loop.h"
#include "storage/named_thread.h"

#include <functional>
#include <memory>
#include <thread>
#include <utility>

namespace lvt::broker {

class SideThread {
public:
    /// `home` must outlive it.
    SideThread(EventLoop& home, const char* name, FatalHandler on_fatal)
        : home_(home), name_(name), on_fatal_(std::move(on_fatal)) {}
    /// Waits for the work that is running, and drops the rest.
    ~SideThread() {
        if (!loop_) return;
        loop_->stop();
        thread_.join();
    }
    SideThread(const SideThread&) = delete;
    SideThread& operator=(const SideThread&) = delete;

    /// Only the thread of `home` may call it. `done` runs there after `work`.
    void run(std::function<void()> work, std::function<void()> done) {
        if (!loop_) {
            auto loop = std::make_unique<EventLoop>();
            thread_ = named_thread(name_, [this, &own = *loop] { run_guarded(own, on_fatal_); });
            loop_ = std::move(loop);
        }
        loop_->post([this, work = std::move(work), done = std::move(done)]() mutable {
            work();
            home_.post(std::move(done));
        });
    }

private:
    EventLoop& home_;
    const char* const name_;
    const FatalHandler on_fatal_;
    std::unique_ptr<EventLoop> loop_;
    std::thread thread_;
};

}  // namespace lvt::broker
