// CatchUpBarrier waits until this node's journal holds everything that the cluster had committed
// when the wait began: all definitions, and the entries of the shards that this node is a member of.
#pragma once

#include "broker/core/core.h"
#include "broker/core/replication/log_salvage.h"
#include "broker/management/views/members.h"
#include "broker/net/lanes/core_thread.h"
#include "broker/node/condition_timer.h"

#include <functional>
#include <memory>
#include <set>

namespace lvt::broker {

/// All calls are made on the core's thread.
class CatchUpBarrier {
public:
    struct Outcome {
        /// It is false if no majority of the cluster has replied.
        bool has_definitions = true;
        /// These shards have no leader, or this node's replica has not caught up with it in time.
        std::set<cluster::NodeId> lagging;
        /// The journal has the logs of the other shards up to these indexes.
        LogIndexes reached = {};
    };
    using Done = std::function<void(const Outcome&)>;

    /// The references must outlive the barrier and every wait.
    CatchUpBarrier(const Core& core, CoreThread& thread, Members members)
        : core_(core), thread_(thread), members_(std::move(members)), timer_(thread.loop()) {}

    /// Calls `done` once. Without a cluster it does so at once.
    void wait(Done done);
    /// Waits again, but only for the shards, and not for those that were lagging.
    void wait_again(const Outcome& earlier, Done done);

private:
    struct Wait;

    void await_definitions(const std::shared_ptr<Wait>& wait, int proposals);
    void await_shards(const std::shared_ptr<Wait>& wait);
    void await_shard(const std::shared_ptr<Wait>& wait, cluster::NodeId shard, int attempts);

    const Core& core_;
    CoreThread& thread_;
    const Members members_;
    ConditionTimer timer_;
};

}  // namespace lvt::broker
