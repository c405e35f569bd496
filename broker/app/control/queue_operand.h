// The queue that an operator's verb names.
#pragma once

#include "broker/core/topology/topology.h"
#include "broker/management/views/queue_choice.h"

#include <boost/json/object.hpp>

#include <string_view>

namespace lvt::broker {

/// Empty: it is not there, or no text.
Bytes text_argument(const boost::json::object& args, std::string_view key);
/// Null: there is none of that name.
const QueueEntry* queue_argument(const Topology& topology, const boost::json::object& args);
/// Of type quorum, or kept by several nodes.
bool has_quorum(const QueueEntry& queue);
/// "type", "vhost_pattern" and "queue_pattern". invalid: a pattern that is none.
Result<QueueChoice> choice_argument(const boost::json::object& args);

}  // namespace lvt::broker
