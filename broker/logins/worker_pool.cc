#include "broker/logins/worker_pool.h"

#include "storage/named_thread.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>

namespace lvt::broker {

namespace {

/// A thread that is still blocked after this time, as in a DNS lookup, is left behind at a stop.
constexpr Milliseconds kWorkerStopGrace{500};

/// Holds all that a worker's thread shares with the pool.
struct WorkerSlot {
    std::mutex mutex;
    std::condition_variable changed;
    std::function<void()> work;
    /// It reports the end of the work to the loop, and is null once the pool stops.
    std::function<void()> report;
    bool has_ended = false;

    void serve() {
        std::unique_lock lock(mutex);
        for (;;) {
            changed.wait(lock, [this] { return work || !report; });
            if (!report) break;
            std::function<void()> next = std::exchange(work, nullptr);
            lock.unlock();
            std::exchange(next, nullptr)();
            lock.lock();
            if (report) report();
        }
        has_ended = true;
        changed.notify_all();
    }
};

}  // namespace

struct WorkerPool::Worker {
    std::shared_ptr<WorkerSlot> slot = std::make_shared<WorkerSlot>();
    std::thread thread;
    std::shared_ptr<BlockingClient> client;
    bool is_busy = false;
    /// It belongs to the running job, and is null once that job is overdue.
    std::function<void(bool)> done;
    Milliseconds deadline{0};
};

WorkerPool::WorkerPool(
    EventLoop& loop, const Clock& clock, std::string name, std::size_t threads_max,
    MakeClient make_client)
    : loop_(loop),
      clock_(clock),
      name_(std::move(name)),
      threads_max_(threads_max),
      make_client_(std::move(make_client)),
      timer_(std::make_unique<LoopTimer>(loop, [this] { on_timer(); })) {}

WorkerPool::~WorkerPool() { stop(); }

void WorkerPool::submit(Job job) {
    const Milliseconds now = clock_.now().monotonic;
    const Milliseconds deadline = now + job.timeout;
    Queue& queue = queues_[job.is_urgent ? 0 : 1];
    queue.emplace(std::pair(deadline, ++last_serial_), std::move(job));
    timer_->arm_at_latest(deadline, now);
    start_jobs();
}

WorkerPool::Worker* WorkerPool::find_worker(bool is_urgent) {
    const auto busy = static_cast<std::size_t>(
        std::ranges::count_if(workers_, [](const auto& one) { return one->is_busy; }));
    if (busy >= threads_max_ - (is_urgent ? 0 : threads_max_ / 4)) return nullptr;
    for (const auto& worker : workers_)
        if (!worker->is_busy) return worker.get();
    auto worker = std::make_unique<Worker>();
    worker->slot->report = [this, self = worker.get()] {
        loop_.post([this, self] { on_finished(*self); });
    };
    try {
        worker->thread = named_thread(name_, [slot = worker->slot] { slot->serve(); });
    } catch (const std::system_error&) {
        // The process may have no more threads. The job waits for another worker, or times out.
        return nullptr;
    }
    return workers_.emplace_back(std::move(worker)).get();
}

void WorkerPool::start_jobs() {
    for (Queue& queue : queues_) {
        while (!queue.empty()) {
            Worker* const worker = find_worker(queue.begin()->second.is_urgent);
            if (!worker) return;
            auto next = queue.extract(queue.begin());
            Job& job = next.mapped();
            if (job.make_client) worker->client = job.make_client();
            if (!worker->client) worker->client = make_client_();
            worker->is_busy = true;
            worker->done = std::move(job.done);
            worker->deadline = next.key().first;
            const std::lock_guard lock(worker->slot->mutex);
            worker->slot->work = [run = std::move(job.run), client = worker->client] {
                run(*client);
            };
            worker->slot->changed.notify_all();
        }
    }
}

void WorkerPool::on_finished(Worker& worker) {
    worker.is_busy = false;
    const std::function<void(bool)> done = std::exchange(worker.done, nullptr);
    if (!done) worker.client.reset();
    start_jobs();
    if (done) done(true);
}

void WorkerPool::on_timer() {
    const Milliseconds now = clock_.now().monotonic;
    std::vector<std::function<void(bool)>> overdue;
    for (Queue& queue : queues_) {
        while (!queue.empty() && queue.begin()->first.first <= now)
            overdue.push_back(std::move(queue.extract(queue.begin()).mapped().done));
        if (!queue.empty()) timer_->arm_at_latest(queue.begin()->first.first, now);
    }
    for (const auto& worker : workers_) {
        if (!worker->done) continue;
        if (worker->deadline > now) {
            timer_->arm_at_latest(worker->deadline, now);
            continue;
        }
        worker->client->interrupt();
        overdue.push_back(std::exchange(worker->done, nullptr));
    }
    for (const auto& done : overdue) done(false);
}

void WorkerPool::stop() {
    timer_.reset();
    queues_ = {};
    for (const auto& worker : workers_) {
        if (worker->is_busy) worker->client->interrupt();
        const std::lock_guard lock(worker->slot->mutex);
        worker->slot->report = nullptr;
        worker->slot->changed.notify_all();
    }
    Milliseconds grace = kWorkerStopGrace;
    for (const auto& worker : workers_) {
        WorkerSlot& slot = *worker->slot;
        std::unique_lock lock(slot.mutex);
        const bool ends = !worker->is_busy ||
                          slot.changed.wait_for(lock, grace, [&slot] { return slot.has_ended; });
        lock.unlock();
        ends ? worker->thread.join() : worker->thread.detach();
        if (!ends) grace = Milliseconds(0);
    }
    workers_.clear();
}

}  // namespace lvt::broker
