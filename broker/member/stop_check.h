// StopCheck finds the queues that would be unavailable if this node stopped now. It asks the other
// replicas how far they are, because a replica that is online may still be catching up.
#pragma once

#include "broker/core/core.h"
#include "broker/management/api/node_facts.h"
#include "broker/management/views/members.h"
#include "broker/node/condition_timer.h"

#include <boost/json/array.hpp>

#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace lvt::broker {

/// All calls are made on the core's thread.
class StopCheck {
public:
    using Done = std::function<void(boost::json::array queues)>;

    /// The references must outlive it and every check. `configured` is the key cluster.replicate.
    StopCheck(
        const Core& core, EventLoop& loop, Members members, std::optional<Replicate> configured)
        : core_(core), members_(std::move(members)), configured_(configured), timer_(loop) {}

    /// Calls `done` once, possibly before it returns.
    void run(std::vector<MemberFacts> cluster, Done done);

private:
    struct Check;
    struct Probe {
        cluster::NodeId shard;
        cluster::NodeId member;
        /// The member has caught up when it has stored and committed its log up to this index.
        std::uint64_t index = 0;
        int attempts = 0;
    };

    void probe(const std::shared_ptr<Check>& check, Probe probe);
    void finish_probe(Check& check) const;

    const Core& core_;
    const Members members_;
    const std::optional<Replicate> configured_;
    ConditionTimer timer_;
};

}  // namespace lvt::broker
