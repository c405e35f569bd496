// QueueJobs: operators' requests for individual messages of a queue, which may take many turns and
// reads. All jobs advance concurrently, in small steps.
#pragma once

#include "broker/core/delivery/paging.h"

#include <memory>
#include <optional>
#include <vector>

namespace lvt::broker {

class QueueJob {
public:
    QueueJob(AdminId id, storage::QueueUid queue) : id_(id), queue_(queue) {}
    virtual ~QueueJob() = default;
    QueueJob(const QueueJob&) = delete;
    QueueJob& operator=(const QueueJob&) = delete;

    AdminId id() const { return id_; }
    storage::QueueUid queue() const { return queue_; }
    /// Runs one step, and returns true if the job is done. The next step follows in the next turn,
    /// or after the queue's pending read.
    virtual bool step(Queue& queue) = 0;
    /// Returns the reply. Requires that the job is done.
    virtual AdminReply reply() = 0;
    /// Returns true if the next step must wait for an event of the core, or for deadline().
    virtual bool is_waiting() const { return false; }
    virtual std::optional<Milliseconds> deadline() const { return std::nullopt; }
    /// Other jobs fail on a queue that has unreadable messages.
    virtual bool handles_damage() const { return false; }

private:
    AdminId id_;
    storage::QueueUid queue_;
};

class QueueJobs {
public:
    explicit QueueJobs(const Topology& topology) : topology_(topology) {}

    void add(std::unique_ptr<QueueJob> job) { jobs_.push_back(std::move(job)); }
    bool empty() const { return jobs_.empty(); }
    /// Returns true if a job can run without waiting.
    bool has_work() const;
    std::optional<Milliseconds> next_deadline() const;
    /// Runs one step of each job. Returns the replies of those that are done.
    std::vector<AdminAnswer> step();

private:
    const Topology& topology_;
    std::vector<std::unique_ptr<QueueJob>> jobs_;
};

}  // namespace lvt::broker
