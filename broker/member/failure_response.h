// FailureResponse decides what a node does when the cluster loses a single link. It
// runs on the core's thread.
#pragma once

#include "broker/core/core.h"
#include "broker/member/cluster_server.h"
#include "broker/net/lanes/core_thread.h"
#include "cluster/node/link_comparison.h"
#include "protocol/base/log_sink.h"

#include <vector>

namespace lvt::broker {

class FailureResponse {
public:
    /// All arguments must outlive this object.
    FailureResponse(
        const Core& core, CoreThread& thread, ClusterServer& cluster, const Clock& clock,
        LogSink& log)
        : core_(core), thread_(thread), cluster_(cluster), clock_(clock), log_(log) {}

    /// Hands the metadata group and the shards that this node leads to a member that reaches more
    /// nodes, so that the nodes behind a cut link are served again. It is called every second.
    void check_links();

private:
    void hand_over_shards(const std::vector<cluster::NodeId>& candidates);

    const Core& core_;
    CoreThread& thread_;
    ClusterServer& cluster_;
    const Clock& clock_;
    LogSink& log_;
    cluster::LinkComparison links_;
    /// The candidates take turns, because one of them may be unable to lead.
    std::size_t attempts_ = 0;
};

}  // namespace lvt::broker
