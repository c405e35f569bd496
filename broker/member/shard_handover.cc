#include "broker/member/shard_handover.h"

#include "broker/core/replication/shard_placement.h"
#include "broker/core/topology/topology.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace lvt::broker {

namespace {

constexpr Milliseconds kReplicaHandoverTimeout{60'000};

}  // namespace

void ShardHandover::begin(
    const std::vector<cluster::NodeId>& others, std::function<void(bool)> done) {
    // The cluster's leader does not know that this node is leaving, and may give it a replica at
    // any time. Each check therefore hands over the replicas that the node keeps at that moment.
    const auto is_relieved = [this, others, is_proposed = std::make_shared<bool>(false)] {
        const Topology& topology = core_.topology();
        const bool keeps_any = count_replicas(topology.shards()).contains(topology.node());
        if (keeps_any && !std::exchange(*is_proposed, true))
            thread_.administer(
                ChangeDefinitions{place_shards(topology.shards(), others), {}},
                [is_proposed](const AdminReply&) { *is_proposed = false; });
        return std::ranges::none_of(topology.shards(), [&](const auto& shard) {
            return shard.second.has(topology.node());
        });
    };
    timer_.await(kReplicaHandoverTimeout, is_relieved, std::move(done));
}

}  // namespace lvt::broker
