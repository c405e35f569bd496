// Reads the arguments with which a control request names queues.
#pragma once

#include "broker/core/topology/topology.h"
#include "broker/management/views/queue_choice.h"

#include <boost/json/object.hpp>

#include <string_view>

namespace lvt::broker {

/// Returns an empty string if the argument is absent or not a string.
Bytes text_argument(const boost::json::object& args, std::string_view key);
/// Returns null if the queue does not exist.
const QueueEntry* queue_argument(const Topology& topology, const boost::json::object& args);
/// Returns whether the queue is a quorum queue, a stream or replicated.
bool has_quorum(const QueueEntry& queue);
/// Reads "type", "vhost_pattern" and "queue_pattern". Fails with `invalid` for a malformed pattern.
Result<QueueChoice> choice_argument(const boost::json::object& args);

}  // namespace lvt::broker
