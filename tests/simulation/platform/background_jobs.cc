// This file replaces broker/node/background_jobs.cc. A job's thread runs only within a handler of
// its loop, which waits for it.
#include "broker/node/background_jobs.h"

#include "tests/simulation/platform/platform.h"

namespace lvt::broker {
namespace {

/// Each part of a job takes up to this long.
constexpr Milliseconds kJobStepMax{400};

class Job {
public:
    explicit Job(EventLoop& loop) : timer_(loop, [this] { run_step(); }) {}

    void resume_later() {
        sim::Platform& platform = *sim::Platform::active();
        timer_.arm_at_latest(platform.now + platform.up_to(kJobStepMax), platform.now);
    }

    /// Returns false if the node stops first.
    bool await_turn(const BackgroundJobs& jobs) {
        std::unique_lock lock(mutex_);
        while (!runs_ && !jobs.is_stopping()) changed_.wait_for(lock, Milliseconds(2));
        return runs_;
    }

    void yield() {
        const std::lock_guard lock(mutex_);
        runs_ = false;
        changed_.notify_all();
    }

    bool reply = false;

private:
    void run_step() {
        std::unique_lock lock(mutex_);
        runs_ = true;
        changed_.notify_all();
        changed_.wait(lock, [this] { return !runs_; });
    }

    std::mutex mutex_;
    std::condition_variable changed_;
    bool runs_ = false;  // guarded by mutex_
    LoopTimer timer_;
};

thread_local std::shared_ptr<Job> own_job;

}  // namespace

void BackgroundJobs::start(const char* /*name*/, std::function<void()> job) {
    const auto state = std::make_shared<Job>(loop_);
    state->resume_later();
    threads_.emplace_back([this, state, job = std::move(job)] {
        own_job = state;
        if (state->await_turn(*this)) job();
        state->yield();
        // The loop's thread uses the state until it has woken up.
        (void)state->await_turn(*this);
    });
}

bool BackgroundJobs::ask(std::function<void(Reply)> request) {
    if (is_stopping_) return false;
    loop_.post([job = own_job, request = std::move(request)] {
        request([job](bool succeeded) {
            job->reply = succeeded;
            job->resume_later();
        });
    });
    own_job->yield();
    return own_job->await_turn(*this) && own_job->reply;
}

}  // namespace lvt::broker
