// Counts the queues that a cluster's totals omit, so that a reader can tell unknown from zero.
#pragma once

#include "broker/core/topology/topology.h"
#include "broker/management/views/members.h"

#include <cstdint>
#include <vector>

namespace lvt::broker {

/// A queue is unavailable if it has no leader, or if the member that serves it has not replied.
class UnavailableQueues {
public:
    UnavailableQueues(
        const Topology& topology, cluster::NodeId self, const std::vector<MemberSaid>& replies);

    bool all_members_replied() const { return all_members_replied_; }
    /// It does not visit the queues of a healthy cluster.
    std::uint64_t count_in(const VirtualHost& vhost) const;

private:
    QueuePlaces places_;
    bool all_members_replied_ = true;
    bool all_shards_have_leaders_ = true;
};

}  // namespace lvt::broker
