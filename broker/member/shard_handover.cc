#include "broker/member/shard_handover.h"

#include "broker/core/replication/shard_placement.h"
#include "broker/core/topology/topology.h"

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr Milliseconds kReplicaHandoverTimeout{60'000};

}  // namespace

void ShardHandover::begin(
    const std::vector<cluster::NodeId>& others, std::function<void(bool)> done) {
    ChangeDefinitions change{place_shards(core_.topology().shards(), others), {}};
    if (!change.commands.empty()) thread_.administer(std::move(change), [](const AdminReply&) {});
    const auto is_relieved = [this] {
        const Topology& topology = core_.topology();
        return std::ranges::none_of(topology.shards(), [&](const auto& shard) {
            return shard.second.has(topology.node());
        });
    };
    timer_.await(kReplicaHandoverTimeout, is_relieved, std::move(done));
}

}  // namespace lvt::broker
