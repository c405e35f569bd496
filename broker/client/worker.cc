#include "broker/client/worker.h"

#include "storage/named_thread.h"

#include <system_error>

namespace lvt::api {

Worker::~Worker() {
    end();
    if (thread_.joinable()) thread_.detach();
}

void Worker::post(std::function<void()> task) {
    {
        const std::lock_guard lock(queue_->mutex);
        queue_->tasks.push_back(std::move(task));
        ++queue_->posted;
    }
    queue_->changed.notify_one();
    (void)start();
}

bool Worker::start() {
    const std::lock_guard lock(thread_mutex_);
    try {
        if (!thread_.joinable()) thread_ = named_thread(name_, [queue = queue_] { run(*queue); });
    } catch (const std::system_error&) {
        return false;
    }
    return true;
}

void Worker::join() {
    end();
    if (queue_->finished < posted()) (void)start();
    const std::lock_guard lock(thread_mutex_);
    if (thread_.joinable()) thread_.join();
}

bool Worker::wait_for_tasks(std::uint64_t count, std::chrono::milliseconds limit) {
    Queue& queue = *queue_;
    std::unique_lock lock(queue.mutex);
    if (queue.thread == std::this_thread::get_id()) return false;
    const std::uint64_t before = queue.finished;
    return !queue.batch_ended.wait_for(lock, limit, [&] { return queue.finished >= count; }) &&
           queue.finished != before;
}

std::uint64_t Worker::posted() const {
    const std::lock_guard lock(queue_->mutex);
    return queue_->posted;
}

void Worker::end() {
    const std::lock_guard lock(queue_->mutex);
    queue_->is_ending = true;
    queue_->changed.notify_one();
}

void Worker::run(Queue& queue) {
    for (std::vector<std::function<void()>> tasks;; tasks.clear()) {
        {
            std::unique_lock lock(queue.mutex);
            queue.thread = std::this_thread::get_id();
            queue.batch_ended.notify_all();
            queue.changed.wait(lock, [&] { return queue.is_ending || !queue.tasks.empty(); });
            if (queue.tasks.empty()) return;
            tasks.swap(queue.tasks);
        }
        // An idle thread takes no signal, since the program may block some only later.
        sigset_t idle_mask;
        (void)queue.signals.refresh();
        ::pthread_sigmask(SIG_SETMASK, &queue.signals.mask(), &idle_mask);
        for (auto& task : tasks) {
            std::exchange(task, nullptr)();
            ++queue.finished;
            if (queue.signals.refresh())
                ::pthread_sigmask(SIG_SETMASK, &queue.signals.mask(), nullptr);
        }
        ::pthread_sigmask(SIG_SETMASK, &idle_mask, nullptr);
    }
}

}  // namespace lvt::api
