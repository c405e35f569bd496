// Which replicated queues would stand still without this node, as rabbitmq-queues and the HTTP API list them.
#pragma once

#include "broker/core/topology/topology.h"

#include <boost/json/array.hpp>

namespace lvt::broker {

boost::json::array quorum_critical_queues(const Topology& topology);

}  // namespace lvt::broker
