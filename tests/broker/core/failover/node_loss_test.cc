// Tests what clients see when a node or a link is lost permanently.
#include "broker/core/definitions/service_list.h"
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

/// Node 0 is the one that is lost, and node 1 has the client.
class NodeLossTest : public RemoteQueueTest {
protected:
    static SimClusterOptions three_nodes() {
        SimClusterOptions out = replicating_options();
        out.core.shard_log_bytes_max = 2000;
        return out;
    }
    static amqp::QueueDeclare transient(ByteView name, bool exclusive = false) {
        amqp::QueueDeclare declare;
        declare.queue = name;
        declare.exclusive = exclusive;
        return declare;
    }
    void pass(std::int64_t milliseconds) { nodes.advance(Milliseconds{milliseconds}); }
    const Topology& topology(std::size_t node) { return nodes.node(node).core().topology(); }
    const QueueEntry* find(std::size_t node, ByteView queue) {
        return topology(node).find_vhost("/")->find_queue(queue);
    }
    /// Does what the metadata leader does when it has lost the first process of node 0.
    void expel_first_process() {
        nodes.node(2).core().expel({cluster::NodeId(1), 1}, nodes.node(2).clock().now());
        nodes.node(2).end_turn();
    }
    bool is_copying(std::size_t node) {
        return std::ranges::any_of(nodes.node(node).core().shard_status(), &ShardStatus::is_behind);
    }
    std::vector<Bytes> rest(ByteView queue) {
        SimClient& reader = nodes.client(2);
        reader.consume(1, queue, true);
        pass(100);
        return reader.take_bodies();
    }

    SimCluster nodes{three_nodes()};
    SimClient& home = nodes.client(0);
    SimClient& client = nodes.client(1);
};

INSTANTIATE_TEST_SUITE_P(
    Modes, NodeLossTest, testing::Values(RemoteMode{0, 1}, RemoteMode{3, 5, 20}), name_of_mode);

TEST_P(NodeLossTest, ADeclareWaitsUntilTheQueueOfADeadNodeIsDeleted) {
    home.declare_queue(1, "durable");
    home.call<amqp::QueueDeclareOk>(1, transient("shared"));
    home.call<amqp::QueueDeclareOk>(1, transient("own", true));
    bind(home, "shared", "amq.fanout");
    nodes.crash(0);
    client.send(1, transient("shared"));
    client.send(1, transient("own", true));
    pass(1000);
    EXPECT_TRUE(client.take_all().empty());
    expel_first_process();
    pass(100);
    client.expect<amqp::QueueDeclareOk>();
    client.expect<amqp::QueueDeclareOk>();
    EXPECT_EQ(find(2, "own")->home, cluster::NodeId(2));
    EXPECT_TRUE(find(2, "shared")->bound_from.empty());
    EXPECT_NE(find(2, "durable"), nullptr);
}

TEST_P(NodeLossTest, ADeclareThatTheDeadNodeHasNotAnsweredCreatesTheQueueAgain) {
    home.call<amqp::QueueDeclareOk>(1, transient("shared"));
    nodes.stall(0, 1);
    client.send(1, transient("shared"));
    EXPECT_TRUE(client.take_all().empty());
    nodes.crash(0);
    expel_first_process();
    pass(100);
    client.expect<amqp::QueueDeclareOk>();
    EXPECT_EQ(find(2, "shared")->home, cluster::NodeId(2));
}

TEST_P(NodeLossTest, ADeclareFailsIfOnlyItsOwnNodeHasLostTheQueuesNode) {
    home.call<amqp::QueueDeclareOk>(1, transient("shared"));
    nodes.cut(0, 1);
    client.send(1, transient("shared"));
    pass(15'500);
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 404);
}

TEST_P(NodeLossTest, AQueueThatHasDiedWithItsNodeCausesNoNack) {
    client.declare_queue(1, "q");
    home.call<amqp::QueueDeclareOk>(1, transient("own", true));
    bind(client, "q", "amq.fanout");
    bind(home, "own", "amq.fanout");
    confirm_mode(client);
    nodes.stall(0, 1);
    client.publish(1, "amq.fanout", "", "both");
    client.publish(1, "", "own", "in flight");
    pass(100);
    nodes.cut(0, 1, true);
    client.publish(1, "", "own", "afterwards");
    pass(100);
    EXPECT_EQ(confirms(client), std::pair(3ul, 0ul));
    EXPECT_EQ(rest("q"), std::vector<Bytes>{"both"});
}

TEST_P(NodeLossTest, APublishToATransientQueueWaitsForItsNodesReturnOrExpulsion) {
    home.call<amqp::QueueDeclareOk>(1, transient("own", true));
    confirm_mode(client);
    const Core& core = nodes.node(1).core();
    nodes.stall(1, 0);
    EXPECT_FALSE(core.awaits(cluster::NodeId(1)));
    client.publish(1, "", "own", "missed");
    pass(100);
    EXPECT_TRUE(core.awaits(cluster::NodeId(1)));
    nodes.cut(0, 1);
    nodes.unstall_all();
    pass(6000);
    EXPECT_TRUE(client.take_all().empty());
    EXPECT_TRUE(core.awaits(cluster::NodeId(1)));
    nodes.join(0, 1);
    EXPECT_EQ(confirms(client), std::pair(0ul, 1ul));
    EXPECT_FALSE(core.awaits(cluster::NodeId(1)));
    nodes.cut(0, 1);
    client.publish(1, "", "own", "not needed");
    pass(1000);
    expel_first_process();
    pass(200);
    client.expect<amqp::BasicAck>();
}

TEST_P(NodeLossTest, TheFullDiskOfANodeUnderRepairBlocksOnlyItsOwnPublishers) {
    client.declare_queue(1, "q");
    confirm_mode(client);
    nodes.node(0).core().on_alarm(
        {.disk = true, .disk_is_local = true}, nodes.node(0).clock().now());
    nodes.node(0).end_turn();
    pass(100);
    client.publish(1, "", "q", "accepted");
    client.expect<amqp::BasicAck>();
    home.publish(1, "", "q", "blocked");
    home.expect<amqp::ConnectionBlocked>();
}

TEST_P(NodeLossTest, ALateExpulsionSparesNewerQueuesOfTheSameName) {
    home.call<amqp::QueueDeclareOk>(1, transient("shared"));
    ChangeDefinitions late = expulsion(topology(2), {cluster::NodeId(1), 1}).value();
    nodes.crash(0);
    nodes.join(0, 1);
    nodes.join(0, 2);
    nodes.enter_service(0);
    nodes.client(0).call<amqp::QueueDeclareOk>(1, transient("shared"));
    EXPECT_FALSE(expulsion(topology(2), {cluster::NodeId(1), 1}).has_value());
    nodes.node(2).begin(std::move(late));
    nodes.run();
    EXPECT_NE(find(2, "shared"), nullptr);
}

TEST_P(NodeLossTest, TwoCopyingMembersWithAllMessagesBetweenThemRecoverTheQueue) {
    home.declare_queue(1, "q");
    confirm_mode(home);
    const cluster::NodeId shard = find(0, "q")->home;
    // Each member is down for 200 messages. When it returns, it gets a snapshot but no message.
    nodes.crash(2);
    for (const std::size_t returning : {2u, 1u}) {
        const int first = returning == 2 ? 0 : 200;
        for (const int offset : {0, 100}) {
            publish_numbers(home, "q", first + offset, 100);
            nodes.run();
        }
        // Node 1 does not know yet that its last entries are committed.
        if (returning == 2) nodes.crash(1);
        nodes.node(0).begin(ShortenShardLog{shard});
        nodes.stall(returning, 0);
        nodes.join(0, returning);
        pass(200);
    }
    ASSERT_EQ(confirms(home), std::pair(400ul, 0ul));
    ASSERT_TRUE(is_copying(1) && is_copying(2));
    nodes.crash(0);
    nodes.unstall_all();
    nodes.join(1, 2);
    pass(8000);
    EXPECT_EQ(rest("q"), numbers(0, 400));
}

TEST_P(NodeLossTest, AGetThatWaitsWhileItsNodeIsLostTakesNoMessage) {
    home.declare_queue(1, "q");
    publish_numbers(home, "q", 0, 3);
    pass(300);
    // The leader's lease runs out, so the get has to wait there.
    nodes.mute(1, 0);
    nodes.mute(2, 0);
    pass(300);
    amqp::BasicGet get;
    get.queue = "q";
    get.no_ack = true;
    client.send(1, get);
    EXPECT_TRUE(client.take_all().empty());
    nodes.crash(1);
    nodes.unmute_all();
    pass(2000);
    EXPECT_EQ(rest("q"), numbers(0, 3));
}

TEST_P(NodeLossTest, AConsumerSlotIsUsedAgainAtALeaderThatHasMissedItsSuccessor) {
    home.declare_queue(1, "q");
    home.declare_queue(1, "at-home", false);
    EXPECT_FALSE(client.get(1, "at-home"));
    client.consume(1, "q", true);
    nodes.freeze(0);
    pass(2000);
    client.call<amqp::BasicCancelOk>(1, amqp::BasicCancel{"ctag", false});
    amqp::BasicConsume consume;
    consume.queue = "at-home";
    consume.no_ack = true;
    client.send(1, consume);
    nodes.run();
    nodes.wake(0);
    client.expect<amqp::BasicConsumeOk>();
    home.publish(1, "", "at-home", "arrives");
    EXPECT_EQ(client.take_bodies(), std::vector<Bytes>{"arrives"});
}

TEST_P(NodeLossTest, AStopFlagsARejectedMessageWhoseDeadLetterIsOnItsWay) {
    SimClient& owner = cluster.client(0);
    cluster.client(1).declare_queue(1, "dead");
    amqp::Table arguments;
    arguments.add_string("x-dead-letter-exchange", "");
    arguments.add_string("x-dead-letter-routing-key", "dead");
    declare(owner, "work", arguments);
    publish_numbers(owner, "work", 0, 2);
    ASSERT_TRUE(owner.get(1, "work", false));
    cluster.stall(0, 1);
    owner.nack(1, 1, false, false);
    cluster.run();
    cluster.stop(0);
    SimClient& reader = cluster.client(0);
    for (const bool redelivered : {true, false}) {
        const Received got = reader.get(1, "work").value_or(Received{});
        EXPECT_EQ(std::get<amqp::BasicGetOk>(got.method).redelivered, redelivered) << got.body;
    }
}

TEST_P(NodeLossTest, NoDeliveryFollowsTheClientsConnectionClose) {
    home.declare_queue(1, "q");
    client.consume(1, "q");
    nodes.stall(0, 1);
    publish_numbers(home, "q", 0, 1);
    pass(100);
    client.send(0, amqp::ConnectionClose{});
    nodes.run();
    nodes.unstall_all();
    pass(100);
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_EQ(rest("q"), numbers(0, 1));
}

}  // namespace
}  // namespace lvt::broker
