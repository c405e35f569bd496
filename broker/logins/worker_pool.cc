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

    void request_end() {
        const std::lock_guard lock(mutex);
        report = nullptr;
        changed.notify_all();
    }
};

}  // namespace

struct WorkerPool::Worker {
    std::shared_ptr<WorkerSlot> slot = std::make_shared<WorkerSlot>();
    std::thread thread;
    std::shared_ptr<BlockingClient> client;
    bool is_busy = false;
    bool has_urgent_job = false;
    /// It belongs to the running job, and is null once that job is overdue.
    std::function<void(Outcome)> done;
    /// At this time the job is overdue, or the idle worker ends.
    Milliseconds deadline{0};
};

WorkerPool::WorkerPool(EventLoop& loop, const Clock& clock, Options options)
    : loop_(loop),
      clock_(clock),
      options_(std::move(options)),
      timer_(std::make_unique<LoopTimer>(loop, [this] { on_timer(); })) {}

WorkerPool::~WorkerPool() { stop(); }

void WorkerPool::submit(Job job) {
    const Milliseconds now = clock_.now().monotonic;
    const Milliseconds deadline = now + job.wait_max;
    Queue& queue = queues_[job.is_urgent ? 0 : 1];
    queue.emplace(std::pair(deadline, ++last_serial_), std::move(job));
    timer_->arm_at_latest(deadline, now);
    start_jobs();
}

WorkerPool::Worker* WorkerPool::find_worker(bool is_urgent) {
    const auto of_kind =
        static_cast<std::size_t>(std::ranges::count_if(workers_, [&](const auto& one) {
            return one->is_busy && one->has_urgent_job == is_urgent;
        }));
    if (of_kind >= options_.threads_max - options_.threads_max / (is_urgent ? 8 : 4))
        return nullptr;
    // Each of the other jobs may lead to many urgent ones, so they slow down while those queue up.
    if (!is_urgent && of_kind > 0 && queues_[0].size() > options_.threads_max) return nullptr;
    // The first idle worker is preferred, so that the others can end.
    for (const auto& worker : workers_)
        if (!worker->is_busy) return worker.get();
    if (workers_.size() >= options_.threads_max) return nullptr;
    auto worker = std::make_unique<Worker>();
    worker->slot->report = [this, self = worker.get()] {
        loop_.post([this, self] { on_finished(*self); });
    };
    try {
        worker->thread = named_thread(options_.name, [slot = worker->slot] { slot->serve(); });
    } catch (const std::system_error&) {
        // The process may have no more threads. The job waits for another worker, or times out.
        return nullptr;
    }
    return workers_.emplace_back(std::move(worker)).get();
}

void WorkerPool::start_jobs() {
    for (Queue& queue : queues_) {
        while (!queue.empty()) {
            const bool is_urgent = queue.begin()->second.is_urgent;
            Worker* const worker = find_worker(is_urgent);
            if (!worker) break;
            auto next = queue.extract(is_urgent ? queue.begin() : std::prev(queue.end()));
            Job& job = next.mapped();
            if (job.make_client) worker->client = job.make_client();
            if (!worker->client) worker->client = options_.make_client();
            worker->is_busy = true;
            worker->has_urgent_job = is_urgent;
            worker->done = std::move(job.done);
            set_deadline(*worker, job.timeout);
            const std::lock_guard lock(worker->slot->mutex);
            worker->slot->work = [run = std::move(job.run), client = worker->client] {
                run(*client);
            };
            worker->slot->changed.notify_all();
        }
    }
}

void WorkerPool::set_deadline(Worker& worker, Milliseconds after) {
    const Milliseconds now = clock_.now().monotonic;
    worker.deadline = now + after;
    timer_->arm_at_latest(worker.deadline, now);
}

void WorkerPool::on_finished(Worker& worker) {
    worker.is_busy = false;
    const std::function<void(Outcome)> done = std::exchange(worker.done, nullptr);
    if (!done) worker.client.reset();
    set_deadline(worker, options_.idle_timeout);
    start_jobs();
    if (done) done(Outcome::finished);
}

void WorkerPool::on_timer() {
    const Milliseconds now = clock_.now().monotonic;
    end_idle_workers(now);
    std::vector<std::pair<std::function<void(Outcome)>, Outcome>> failed;
    for (Queue& queue : queues_) {
        while (!queue.empty() && queue.begin()->first.first <= now)
            failed.emplace_back(
                std::move(queue.extract(queue.begin()).mapped().done), Outcome::never_started);
        if (!queue.empty()) timer_->arm_at_latest(queue.begin()->first.first, now);
    }
    for (const auto& worker : workers_) {
        if (worker->deadline > now) {
            timer_->arm_at_latest(worker->deadline, now);
        } else if (worker->done) {
            worker->client->interrupt();
            failed.emplace_back(std::exchange(worker->done, nullptr), Outcome::overdue);
        }
    }
    for (const auto& [done, outcome] : failed) done(outcome);
}

void WorkerPool::end_idle_workers(Milliseconds now) {
    std::erase_if(workers_, [now](const std::unique_ptr<Worker>& worker) {
        if (worker->is_busy || worker->deadline > now) return false;
        worker->slot->request_end();
        worker->thread.join();
        return true;
    });
}

void WorkerPool::stop() {
    timer_.reset();
    queues_ = {};
    for (const auto& worker : workers_) {
        if (worker->is_busy) worker->client->interrupt();
        worker->slot->request_end();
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
