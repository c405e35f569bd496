// Builds what the health checks of ctl and the HTTP API report about replicated queues.
#pragma once

#include "broker/core/topology/topology.h"
#include "broker/management/views/queue_choice.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include <optional>

namespace lvt::broker {

/// Returns the queue as RabbitMQ's health checks list it. A delay queue is named by its exchange.
boost::json::object describe_queue(const QueueEntry& queue);

/// Lists the chosen queues for which this node knows no leader, in one virtual host or in all.
boost::json::array leaderless_queues(
    const Topology& topology, std::optional<ByteView> vhost, const QueueChoice& choice);

/// Returns true if there are replicated queues, and this node reaches the leader of none of them.
bool reaches_no_queue_leader(const Topology& topology);

/// Counts the replicated queues by the state of their replicas, for the overview.
boost::json::array replica_summary(const Topology& topology);

}  // namespace lvt::broker
