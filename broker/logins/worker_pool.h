// WorkerPool runs blocking requests to one service on threads, which it starts as they are needed.
//
// All scheduling happens on the loop's thread. A job may wait for a limited time, and once it has
// started it gets its whole timeout. So an overloaded service still completes the jobs that it gets,
// and a frozen one fails every job in a bounded time.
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

    enum class Outcome : std::uint8_t {
        finished,
        /// Job::run() has been interrupted, and may still be running.
        overdue,
        never_started,
    };

    struct Job {
        /// It runs on a worker's thread, possibly after the pool is gone.
        std::function<void(BlockingClient&)> run;
        /// It runs on the loop's thread.
        std::function<void(Outcome)> done;
        Milliseconds wait_max{0};
        Milliseconds timeout{0};
        /// Urgent jobs start first, and in their order. Of the others the newest starts first,
        /// because its client is the most likely to be still there when the job ends. A quarter of
        /// the threads is reserved for urgent jobs, and an eighth for the others. Those get only
        /// one thread while more urgent jobs wait than there are threads.
        bool is_urgent = false;
        /// If it is set, it replaces the worker's own client for this job.
        MakeClient make_client = nullptr;
    };

    struct Options {
        /// This is the name of the threads.
        std::string name;
        std::size_t threads_max = 0;
        /// A thread ends, and closes its client, when it has had no job for this long.
        Milliseconds idle_timeout{0};
        /// It may be null if every job has its own.
        MakeClient make_client = nullptr;
    };

    WorkerPool(EventLoop& loop, const Clock& clock, Options options);
    ~WorkerPool();
    WorkerPool(const WorkerPool&) = delete;
    WorkerPool& operator=(const WorkerPool&) = delete;

    void submit(Job job);
    std::size_t queued() const { return queues_[0].size() + queues_[1].size(); }
    /// Drops all jobs without calling them, and ends the threads. Requires that the loop has ended.
    void stop();

private:
    struct Worker;
    /// The key is the monotonic end of the wait and a serial number.
    using Queue = std::map<std::pair<Milliseconds, std::uint64_t>, Job>;

    void start_jobs();
    Worker* find_worker(bool is_urgent);
    void set_deadline(Worker& worker, Milliseconds after);
    void on_finished(Worker& worker);
    void on_timer();
    void end_idle_workers(Milliseconds now);

    EventLoop& loop_;
    const Clock& clock_;
    const Options options_;
    std::unique_ptr<LoopTimer> timer_;
    std::uint64_t last_serial_ = 0;
    /// The urgent jobs come first.
    std::array<Queue, 2> queues_;
    std::vector<std::unique_ptr<Worker>> workers_;
};

}  // namespace lvt::broker
