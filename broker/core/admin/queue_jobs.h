// QueueJobs: what people ask of single messages of a queue, and what may take many turns and reads. All jobs go on side by side, in small steps.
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
    /// One step. True: it is done. Where the queue is being read it comes back here when that has arrived, else in the next turn.
    virtual bool go_on(Queue& queue) = 0;
    /// The answer, when it is done.
    virtual AdminReply reply() = 0;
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
    /// One of them can go on at once.
    bool has_work() const;
    /// A step of each. Answers those that are done.
    std::vector<AdminAnswer> go_on();

private:
    const Topology& topology_;
    std::vector<std::unique_ptr<QueueJob>> jobs_;
};

}  // namespace lvt::broker
