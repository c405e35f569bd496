// Gives the HTTP API the verbs of `rabbitmq-queues`, also on a broker without a control socket.
#pragma once

#include "broker/control/control_verb.h"

#include <string>

namespace lvt::broker {

/// The result runs on the core's thread. `core` and `thread` must outlive it.
[[nodiscard]] ReplicaRequests make_replica_requests(
    const Core& core, CoreThread& thread, const Members& members, const std::string& node,
    std::function<std::optional<ClusterStatus>()> cluster);

}  // namespace lvt::broker
