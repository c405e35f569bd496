// Worker: a thread that runs tasks in order. It stands in for the executor of a host that has none.
#pragma once

#include "broker/client/host_process.h"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

namespace lvt::api {

/// Any thread may use it.
class Worker {
public:
    /// The first task starts the thread, which gets this name. Tasks run with the host's signal
    /// mask, so that the programs that they start inherit it.
    explicit Worker(const char* name) : name_(name) {}
    /// Lets the thread finish its tasks in the background.
    ~Worker();
    Worker(const Worker&) = delete;
    Worker& operator=(const Worker&) = delete;

    /// Starts the thread unless it runs. Returns false if the system has no thread left.
    [[nodiscard]] bool start();
    /// Must not be called after join(). If the thread cannot be started, the task waits for the next
    /// call of post() or join().
    void post(std::function<void()> task);
    /// Waits until all tasks have run. The worker's own thread must not call it.
    void join();
    /// Waits for the first `count` tasks, for at most `limit`. Returns true if some have
    /// ended meanwhile, and others remain. It does nothing on the worker's own thread.
    bool wait_for_tasks(std::uint64_t count, std::chrono::milliseconds limit);
    /// Returns how many tasks were posted so far.
    std::uint64_t posted() const;

private:
    struct Queue {
        std::mutex mutex;
        std::condition_variable changed;
        std::condition_variable batch_ended;
        HostSignals signals;
        std::atomic<std::uint64_t> finished = 0;
        std::uint64_t posted = 0;                  // guarded by mutex
        std::thread::id thread;                    // guarded by mutex
        std::vector<std::function<void()>> tasks;  // guarded by mutex
        bool is_ending = false;                    // guarded by mutex
    };

    static void run(Queue& queue);
    void end();

    const char* const name_;
    const std::shared_ptr<Queue> queue_ = std::make_shared<Queue>();
    std::mutex thread_mutex_;
    std::thread thread_;  // guarded by thread_mutex_
};

}  // namespace lvt::api
