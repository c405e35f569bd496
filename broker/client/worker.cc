#include "broker/client/worker.h"

#include "storage/named_thread.h"

namespace lvt::api {

Worker::~Worker() {
    end();
    if (thread_.joinable()) thread_.detach();
}

void Worker::post(std::function<void()> task) {
    {
        const std::lock_guard lock(queue_->mutex);
        queue_->tasks.push_back(std::move(task));
    }
    queue_->changed.notify_one();
    const std::lock_guard lock(thread_mutex_);
    if (!thread_.joinable()) thread_ = named_thread(name_, [queue = queue_] { run(*queue); });
}

void Worker::join() {
    end();
    const std::lock_guard lock(thread_mutex_);
    if (thread_.joinable()) thread_.join();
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
            queue.changed.wait(lock, [&] { return queue.is_ending || !queue.tasks.empty(); });
            if (queue.tasks.empty()) return;
            tasks.swap(queue.tasks);
        }
        for (auto& task : tasks) std::exchange(task, nullptr)();
    }
}

}  // namespace lvt::api
