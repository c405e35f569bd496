// MoveTasks: StartMessageMoveTask and what is said of it. Messages of a dead-letter queue go back to where they came from, or to one other queue.
//
// A message is deleted from its queue when the other one has it on disk: a crash may double it, never lose it. Tasks themselves end with the process.
#pragma once

#include "broker/sqs/queues/leased_queue.h"
#include "broker/sqs/queues/publisher.h"

#include <boost/json/object.hpp>

#include <deque>
#include <memory>

namespace lvt::sqs {

struct MoveOrder {
    Bytes source;
    /// Empty: each message's own.
    Bytes destination;
    /// 0: as many as there are.
    std::int64_t messages_per_second = 0;
    /// It ends with so many: what fails again does not go round.
    std::uint64_t messages_to_move = 0;
    Bytes region;
    /// The user must be allowed to send to each destination.
    Bytes user;
    /// The task fails when the leadership of its source changes.
    Leadership leadership;
};

class MoveTasks {
public:
    struct Parts {
        CoreSession& session;
        Publisher& publisher;
        Timetable& timetable;
        const Clock& clock;
        Random& random;
        std::function<LeasedQueue&(const Bytes& queue)> leased;
        std::function<Leadership(const Bytes& queue)> leadership;
        /// Returns nothing if the queue does not exist, or the user may not send to it.
        std::function<std::optional<MoveTarget>(ByteView user, const Bytes& queue)> target;
    };

    /// All must outlive it.
    explicit MoveTasks(Parts parts) : parts_(std::move(parts)) {}

    /// Returns the task's handle, or an error if a task of this queue is running.
    ApiResult<Bytes> start(MoveOrder order);
    /// How many it has moved. resource_not_found where none of that handle is under way.
    ApiResult<std::uint64_t> cancel(const Bytes& source, const Bytes& task_id);
    /// The newest first, as ListMessageMoveTasks shows them.
    std::vector<boost::json::object> list(const Bytes& source, std::size_t most) const;

private:
    struct Task;
    using TaskPtr = std::shared_ptr<Task>;

    void go_on(const TaskPtr& task);
    void move(const TaskPtr& task, const std::vector<Handout>& messages);
    void moved_one(const TaskPtr& task, const Bytes& receipt_handle, PublishEnd end);

    const Parts parts_;
    /// The newest first.
    std::deque<TaskPtr> tasks_;
};

}  // namespace lvt::sqs
