#include "broker/core/admin/queue_jobs.h"

#include <algorithm>

namespace lvt::broker {

namespace {

bool can_step(const QueueJob& job, const Queue& queue) {
    return !queue.reading && !queue.loading && !job.is_waiting();
}

AdminReply reply_without_queue(const QueueEntry* entry) {
    if (!entry) return {AdminOutcome::not_found, "the queue was deleted", 0};
    return {AdminOutcome::unavailable, "the queue's leader has changed during the request", 0};
}

}  // namespace

bool QueueJobs::has_work() const {
    return std::ranges::any_of(jobs_, [&](const auto& job) {
        const Queue* const queue = topology_.find_queue(job->queue());
        return !queue || can_step(*job, *queue);
    });
}

std::optional<Milliseconds> QueueJobs::next_deadline() const {
    std::optional<Milliseconds> first;
    for (const auto& job : jobs_)
        if (const auto own = job->deadline()) first = std::min(first.value_or(*own), *own);
    return first;
}

std::vector<AdminAnswer> QueueJobs::step() {
    std::vector<AdminAnswer> done;
    std::erase_if(jobs_, [&](const std::unique_ptr<QueueJob>& job) {
        Queue* const queue = topology_.find_queue(job->queue());
        if (!queue) {
            done.push_back({job->id(), reply_without_queue(topology_.find_entry(job->queue()))});
            return true;
        }
        if (queue->is_damaged() && !job->handles_damage()) {
            done.push_back(
                {job->id(), {AdminOutcome::unavailable, "the queue has damaged messages", 0}});
            return true;
        }
        if (!can_step(*job, *queue) || !job->step(*queue)) return false;
        done.push_back({job->id(), job->reply()});
        return true;
    });
    return done;
}

}  // namespace lvt::broker
