// Worker: a thread that runs tasks in order. It stands in for the executor of a host that has none.
#pragma once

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
    /// The first task starts the thread, which gets this name.
    explicit Worker(const char* name) : name_(name) {}
    /// Lets the thread finish its tasks in the background.
    ~Worker();
    Worker(const Worker&) = delete;
    Worker& operator=(const Worker&) = delete;

    /// Must not be called after join().
    void post(std::function<void()> task);
    /// Waits until all tasks have run. The worker's own thread must not call it.
    void join();

private:
    struct Queue {
        std::mutex mutex;
        std::condition_variable changed;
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
