// Tests when the full volume of another node stops a move.
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

class MoveToFullNode : public RemoteQueueTest {
protected:
    void leave_usable(std::uint64_t bytes) {
        AlarmState alarm{.disk = true, .disk_is_critical = true, .disk_is_full = true};
        alarm.disk_usable_bytes = bytes;
        cluster.node(1).core().on_alarm(alarm, cluster.node(1).clock().now());
        cluster.advance(Milliseconds{50});
    }
    /// The source has 30 MB on node 0, and the target is on node 1, whose volume is full.
    void begin_move() {
        cluster.client(1).declare_queue(1, "target");
        SimClient& home = cluster.client(0);
        declare(home, "source", {});
        for (int i = 0; i < 300; ++i) home.publish(1, "", "source", Bytes(100'000, 'x'));
        cluster.run();
        leave_usable(13'000'000);
        cluster.node(0).begin(MoveMessages{.vhost = "/", .queue = "source", .target = "target"});
        cluster.advance(Milliseconds{500});
    }
    /// Takes the target's ready messages, and returns their number.
    std::uint64_t consume(bool no_ack) {
        const std::uint64_t count = cluster.node(1).queue("target").messages_ready;
        SimClient& worker = cluster.client(1);
        for (std::uint64_t i = 0; i < count; ++i) EXPECT_TRUE(worker.get(1, "target", no_ack));
        cluster.advance(Milliseconds{500});
        return count;
    }
    std::uint64_t count_left() { return cluster.node(0).queue("source").messages_ready; }
};

INSTANTIATE_TEST_SUITE_P(Modes, MoveToFullNode, testing::Values(RemoteMode{0, 1}), name_of_mode);

TEST_P(MoveToFullNode, AMoveGoesOnWhileItsCopiesAreConsumed) {
    begin_move();
    EXPECT_GT(count_left(), 200u);
    std::uint64_t consumed = 0;
    for (int round = 0; round < 4; ++round) consumed += consume(true);
    EXPECT_EQ(consumed, 300u);
}

TEST_P(MoveToFullNode, TheBacklogOfAnEarlierRoundDoesNotCount) {
    begin_move();
    const std::uint64_t round = consume(true);
    cluster.advance(Milliseconds{5000});
    EXPECT_EQ(count_left(), 300 - 2 * round);
}

TEST_P(MoveToFullNode, AMoveEndsIfConsumedCopiesUseUpTheBallast) {
    begin_move();
    leave_usable(5'000'000);
    const std::uint64_t round = consume(true);
    cluster.advance(Milliseconds{5000});
    EXPECT_EQ(count_left(), 300 - round);
}

TEST_P(MoveToFullNode, UnacknowledgedCopiesDoNotCountAsConsumed) {
    begin_move();
    const std::uint64_t round = consume(false);
    cluster.advance(Milliseconds{5000});
    EXPECT_EQ(count_left(), 300 - round);
}

TEST_P(MoveToFullNode, AFollowerLearnsTheBacklogOfItsTargetFromTheLeader) {
    SimClusterOptions three = replicating_options();
    three.exact_timers = false;
    SimCluster nodes(three);
    SimClient& worker = nodes.client(0);
    declare(worker, "target", {});
    const Topology& topology = nodes.node(0).core().topology();
    const cluster::NodeId leader = topology.find_vhost("/")->find_queue("target")->server;
    const std::size_t follower = leader.value() % 3;
    SimClient& client = nodes.client(follower);
    client.declare_queue(1, "source", false);
    for (int i = 0; i < 300; ++i) client.publish(1, "", "source", Bytes(100'000, 'x'));
    nodes.advance(Milliseconds{200});
    for (std::size_t node = 0; node < 3; ++node) {
        nodes.node(node).core().on_alarm(
            {.disk = true, .disk_is_critical = true, .disk_is_full = true},
            nodes.node(node).clock().now());
    }
    nodes.advance(Milliseconds{50});
    nodes.node(follower).begin(MoveMessages{.vhost = "/", .queue = "source", .target = "target"});
    nodes.advance(Milliseconds{1000});
    const std::uint64_t round = 300 - nodes.node(follower).queue("source").messages_ready;
    EXPECT_EQ(round, 84u);
    for (std::uint64_t i = 0; i < round; ++i) ASSERT_TRUE(worker.get(1, "target", true));
    nodes.advance(Milliseconds{5000});
    EXPECT_EQ(nodes.node(follower).queue("source").messages_ready, 300 - 2 * round);
}

TEST_P(MoveToFullNode, OnlyTheFullVolumeOfItsTargetEndsAMove) {
    SimClient& home = cluster.client(0);
    cluster.client(1).declare_queue(1, "away");
    declare(home, "first", {});
    declare(home, "second", {});
    for (int i = 0; i < 120; ++i) home.publish(1, "", "first", Bytes(100'000, 'x'));
    cluster.run();
    cluster.node(1).core().on_alarm(
        {.disk = true, .disk_is_critical = true, .disk_is_full = true},
        cluster.node(1).clock().now());
    cluster.run();
    const auto move = [this](std::size_t node, const char* from, const char* to) {
        return cluster.node(node).administer(
            MoveMessages{.vhost = "/", .queue = from, .target = to});
    };
    EXPECT_EQ(move(0, "first", "second").count, 120u);
    const AdminReply cut_short = move(0, "second", "away");
    EXPECT_TRUE(cut_short.text.ends_with("low on disk")) << cut_short.text;
    EXPECT_EQ(move(0, "second", "away").count, cut_short.left);
    EXPECT_EQ(move(1, "away", "first").count, 120u);
}

TEST_P(MoveToFullNode, AMoveNeedsSpaceOnTheLeaderAndAMajorityOfItsTarget) {
    SimClusterOptions four = replicating_options();
    four.nodes = 4;
    four.without_shards = 1;
    four.exact_timers = false;
    SimCluster nodes(four);
    SimClient& client = nodes.client(0);
    declare(client, "first", {});
    declare(client, "second", {});
    for (int i = 0; i < 120; ++i) client.publish(1, "", "first", Bytes(100'000, 'x'));
    nodes.advance(Milliseconds{200});
    const Topology& topology = nodes.node(0).core().topology();
    const ShardPlace& shard = *topology.find_vhost("/")->find_queue("second")->shard;
    ASSERT_EQ(shard.staying_replicas(), 3u);
    std::vector<std::size_t> followers;
    std::size_t outsider = 0;
    for (std::size_t node = 1; node < 4; ++node) {
        if (shard.has(cluster::NodeId(node + 1)))
            followers.push_back(node);
        else
            outsider = node;
    }
    ASSERT_EQ(followers.size(), 2u);
    const auto fill_volume = [&](std::size_t node, std::uint64_t usable_bytes) {
        AlarmState alarm{.disk = true, .disk_is_critical = true, .disk_is_full = true};
        alarm.disk_usable_bytes = usable_bytes;
        nodes.node(node).core().on_alarm(alarm, nodes.node(node).clock().now());
        nodes.advance(Milliseconds{50});
    };
    const auto move = [&](const char* from, const char* to) {
        nodes.node(0).begin(MoveMessages{.vhost = "/", .queue = from, .target = to});
        nodes.advance(Milliseconds{4000});
        return nodes.node(0).queue(from).messages_ready;
    };
    fill_volume(outsider, 0);
    fill_volume(followers[0], 0);
    ASSERT_TRUE(nodes.node(0).core().is_any_volume_full());
    EXPECT_EQ(move("first", "second"), 0u);
    fill_volume(followers[1], 40'000'000);
    EXPECT_EQ(move("second", "first"), 0u) << "the copies fit on the second follower";
    fill_volume(followers[1], 10'000'000);
    EXPECT_GT(move("first", "second"), 0u);
    fill_volume(followers[0], 40'000'000);
    EXPECT_EQ(move("first", "second"), 0u);
    fill_volume(followers[1], 40'000'000);
    fill_volume(0, 10'000'000);
    EXPECT_GT(move("second", "first"), 0u);
}

}  // namespace
}  // namespace lvt::broker
