// ShardHandover: before a node leaves its cluster, others come to have the queues that it keeps with them. The core's thread only.
#pragma once

#include "broker/app/node/condition_timer.h"
#include "broker/core/core.h"
#include "broker/net/amqp/core_thread.h"

#include <functional>
#include <vector>

namespace lvt::broker {

class ShardHandover {
public:
    /// Both must outlive it.
    ShardHandover(const Core& core, CoreThread& thread)
        : core_(core), thread_(thread), timer_(thread.loop()) {}

    /// The cluster's other members are `others`. `done` is called once: false where they do not have all in time. What has begun goes on then.
    void begin(const std::vector<cluster::NodeId>& others, std::function<void(bool)> done);

private:
    const Core& core_;
    CoreThread& thread_;
    ConditionTimer timer_;
};

}  // namespace lvt::broker
