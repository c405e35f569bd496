// Decodes the facts that the other members have last reported.
#pragma once

#include "broker/management/api/node_facts.h"
#include "cluster/raft/types.h"

#include <optional>
#include <vector>

namespace lvt::broker {

struct ClusterStatus;

struct PeerFacts {
    cluster::NodeId id;
    bool running = false;
    bool voter = false;
    /// It is empty if the member has not reported since this node started.
    std::optional<ToldFacts> facts;
};

[[nodiscard]] std::vector<PeerFacts> peer_facts(const ClusterStatus& cluster);

}  // namespace lvt::broker
