// ShardHandover moves this node's replicas to other members before the node leaves its cluster. It
// runs on the core's thread.
#pragma once

#include "broker/core/core.h"
#include "broker/net/lanes/core_thread.h"
#include "broker/node/condition_timer.h"

#include <functional>
#include <vector>

namespace lvt::broker {

class ShardHandover {
public:
    /// Both arguments must outlive this object.
    ShardHandover(const Core& core, CoreThread& thread)
        : core_(core), thread_(thread), timer_(thread.loop()) {}

    /// `others` are the cluster's other members. Calls `done` once, with false if the replicas have
    /// not moved in time. Moves that have begun continue in that case.
    void begin(const std::vector<cluster::NodeId>& others, std::function<void(bool)> done);

private:
    const Core& core_;
    CoreThread& thread_;
    ConditionTimer timer_;
};

}  // namespace lvt::broker
