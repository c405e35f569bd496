#include "broker/core/admin/queue_jobs.h"

#include <algorithm>

namespace lvt::broker {

namespace {

bool waits_for_disk(const Queue& queue) { return queue.reading || queue.loading; }

}  // namespace

bool QueueJobs::has_work() const {
    return std::ranges::any_of(jobs_, [&](const auto& job) {
        const Queue* const queue = topology_.find_queue(job->queue());
        return !queue || !waits_for_disk(*queue);
    });
}

std::vector<AdminAnswer> QueueJobs::step() {
    std::vector<AdminAnswer> done;
    std::erase_if(jobs_, [&](const std::unique_ptr<QueueJob>& job) {
        Queue* const queue = topology_.find_queue(job->queue());
        if (!queue) {
            done.push_back({job->id(), {AdminOutcome::not_found, "the queue was deleted", 0}});
            return true;
        }
        if (queue->is_damaged() && !job->handles_damage()) {
            done.push_back(
                {job->id(), {AdminOutcome::unavailable, "the queue has damaged messages", 0}});
            return true;
        }
        if (waits_for_disk(*queue) || !job->step(*queue)) return false;
        done.push_back({job->id(), job->reply()});
        return true;
    });
    return done;
}

}  // namespace lvt::broker
