// MoveTasks runs and lists the tasks of StartMessageMoveTask. A task moves the messages of a
// dead-letter queue back to their source queues, or to one other queue.
//
// A message is deleted only when its copy is durable, so a crash may duplicate it but never loses
// it. The tasks themselves end with the process.
#pragma once

#include "broker/sqs/queues/leased_queue.h"
#include "broker/sqs/queues/publisher.h"

#include <boost/json/object.hpp>

#include <deque>
#include <memory>

namespace lvt::sqs {

struct MoveOrder {
    Bytes source;
    /// If it is empty, each message returns to its own source queue.
    Bytes destination;
    /// 0 means no limit.
    std::int64_t messages_per_second = 0;
    /// The task ends after this many, so that messages that fail again do not circulate.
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

    /// The references must outlive this object.
    explicit MoveTasks(Parts parts) : parts_(std::move(parts)) {}

    /// Returns the task's handle, or an error if a task of this queue is running.
    ApiResult<Bytes> start(MoveOrder order);
    /// Returns the number of messages moved, or resource_not_found if no such task is running.
    ApiResult<std::uint64_t> cancel(const Bytes& source, const Bytes& task_id);
    /// Returns the newest tasks first, in the form of ListMessageMoveTasks.
    std::vector<boost::json::object> list(const Bytes& source, std::size_t most) const;

private:
    struct Task;
    using TaskPtr = std::shared_ptr<Task>;

    void resume(const TaskPtr& task);
    void move(const TaskPtr& task, const std::vector<ReceivedMessage>& messages);
    void moved_one(const TaskPtr& task, ByteView receipt_handle, PublishEnd end);

    const Parts parts_;
    /// The newest task is first.
    std::deque<TaskPtr> tasks_;
};

}  // namespace lvt::sqs
