// WorkerPool runs blocking requests to one service on threads, which it starts as they are needed.
//
// All scheduling happens on the loop's thread. A job's time runs from its submission, so a service
// that is frozen fails every job after its timeout, however many are queued.
#pragma once

#include "broker/net/io/event_loop.h"

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace lvt::broker {

/// A connection to a service. One thread at a time sends requests through it.
class BlockingClient {
public:
    virtual ~BlockingClient() = default;
    /// Makes the current request and all later ones fail soon. Any thread may call it.
    virtual void interrupt() = 0;
};

/// Only the loop's thread may use it, until that thread has ended.
class WorkerPool {
public:
    using MakeClient = std::function<std::shared_ptr<BlockingClient>()>;

    struct Job {
        /// It runs on a worker's thread, possibly after the pool is gone.
        std::function<void(BlockingClient&)> run;
        /// It runs on the loop's thread. Unless `is_in_time`, run() may still be running.
        std::function<void(bool is_in_time)> done;
        Milliseconds timeout{0};
        /// Urgent jobs are started first, and a quarter of the threads is reserved for them.
        bool is_urgent = false;
        /// If it is set, it replaces the worker's own client for this job.
        MakeClient make_client = nullptr;
    };

    /// `name` is the name of the threads. `make_client` may be null if every job has its own.
    WorkerPool(
        EventLoop& loop, const Clock& clock, std::string name, std::size_t threads_max,
        MakeClient make_client);
    ~WorkerPool();
    WorkerPool(const WorkerPool&) = delete;
    WorkerPool& operator=(const WorkerPool&) = delete;

    void submit(Job job);
    std::size_t queued() const { return queues_[0].size() + queues_[1].size(); }
    /// Drops all jobs without calling them, and ends the threads. Requires that the loop has ended.
    void stop();

private:
    struct Worker;
    /// The key is the monotonic deadline and a serial number.
    using Queue = std::map<std::pair<Milliseconds, std::uint64_t>, Job>;

    void start_jobs();
    Worker* find_worker(bool is_urgent);
    void on_finished(Worker& worker);
    void on_timer();

    EventLoop& loop_;
    const Clock& clock_;
    const std::string name_;
    const std::size_t threads_max_;
    const MakeClient make_client_;
    std::unique_ptr<LoopTimer> timer_;
    std::uint64_t last_serial_ = 0;
    /// The urgent jobs come first.
    std::array<Queue, 2> queues_;
    std::vector<std::unique_ptr<Worker>> workers_;
};

}  // namespace lvt::broker
