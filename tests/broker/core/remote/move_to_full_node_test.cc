// Tests when the full volume of another node stops a move.
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

class MoveToFullNode : public RemoteQueueTest {
protected:
    static void fill(SimCluster& nodes, const char* queue) {
        for (int i = 0; i < 100; ++i) nodes.client(0).publish(1, "", queue, Bytes(10'000, 'x'));
        nodes.advance(Milliseconds{200});
    }
    static void leave(SimCluster& nodes, std::size_t node, std::uint64_t bytes) {
        nodes.node(node).leave_unreserved(bytes);
        nodes.advance(Milliseconds{50});
    }
    /// Returns how many messages are left.
    static std::uint64_t move(SimCluster& nodes, const char* from, const char* to) {
        nodes.node(0).begin(MoveMessages{.vhost = "/", .queue = from, .target = to});
        nodes.advance(Milliseconds{10'000});
        return nodes.node(0).queue(from).messages_ready;
    }
};

INSTANTIATE_TEST_SUITE_P(Modes, MoveToFullNode, testing::Values(RemoteMode{0, 1}), name_of_mode);

TEST_P(MoveToFullNode, OnlyTheVolumeOfItsTargetLimitsAMove) {
    cluster.client(1).declare_queue(1, "away");
    declare(cluster.client(0), "first", {});
    declare(cluster.client(0), "second", {});
    fill(cluster, "first");
    leave(cluster, 1, 0);
    EXPECT_EQ(move(cluster, "first", "second"), 0u);
    EXPECT_EQ(move(cluster, "second", "away"), 100u);
    cluster.node(0).leave_unreserved(0);
    // Each of the two nodes may spend half of it.
    leave(cluster, 1, 600'000);
    const std::uint64_t left = move(cluster, "second", "away");
    EXPECT_GE(left, 70u);
    EXPECT_LT(left, 80u);
}

TEST_P(MoveToFullNode, AMoveNeedsSpaceOnEveryReplicaOfItsTarget) {
    SimClusterOptions four = replicating_options();
    four.nodes = 4;
    four.without_shards = 1;
    four.exact_timers = false;
    SimCluster nodes(four);
    declare(nodes.client(0), "first", {});
    declare(nodes.client(0), "second", {});
    fill(nodes, "first");
    const Topology& topology = nodes.node(0).core().topology();
    const ShardPlace& shard = *topology.find_vhost("/")->find_queue("second")->shard;
    ASSERT_EQ(shard.staying_replicas(), 3u);
    const char* from = "first";
    const char* to = "second";
    for (std::size_t node = 0; node < 4; ++node) {
        leave(nodes, node, 0);
        const bool is_replica = shard.has(cluster::NodeId(node + 1));
        EXPECT_EQ(move(nodes, from, to), is_replica ? 100u : 0u) << node;
        if (!is_replica) std::swap(from, to);
        leave(nodes, node, UINT64_MAX);
    }
}

}  // namespace
}  // namespace lvt::broker
