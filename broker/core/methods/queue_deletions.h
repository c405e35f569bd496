// QueueDeletions: queue.delete, with RabbitMQ's order of checks and error texts, and the commands
// with which a session ends its own queues.
#pragma once

#include "broker/core/definitions/cluster_changes.h"
#include "broker/core/definitions/queue_closing.h"

namespace lvt::broker {

class RemoteQueues;

class QueueDeletions {
public:
    QueueDeletions(
        CoreContext& core, Sessions& sessions, RemoteQueues& remote, Definitions& definitions,
        ClusterChanges& changes, QueueClosing& closing)
        : core_(core),
          sessions_(sessions),
          remote_(remote),
          definitions_(definitions),
          changes_(changes),
          closing_(closing) {}

    Done run(ChannelState& channel, const amqp::QueueDelete& method);
    Done run(ChannelState& channel, const LeaveGroup& command);
    Done run(ChannelState& channel, const DeleteLeftover& command);

private:
    struct Request {
        DeletionConditions conditions;
        bool no_wait = false;
        /// Returns the command with which the deletion starts again after a wait.
        std::function<LaneCommand()> again;
    };

    Done report_missing(ChannelState& channel, bool no_wait);
    Done delete_here(ChannelState& channel, Queue& queue, Request request);
    /// If another node leads the queue before a conditional deletion applies, that node decides
    /// again.
    void delete_in_cluster(ChannelState& channel, Queue& queue, Request request);

    CoreContext& core_;
    Sessions& sessions_;
    RemoteQueues& remote_;
    Definitions& definitions_;
    ClusterChanges& changes_;
    QueueClosing& closing_;
};

}  // namespace lvt::broker
