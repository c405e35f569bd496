// What a client is told while the node that serves its queue is lost, or the majority is.
#include "broker/core/topology.h"
#include "tests/broker/core/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

/// Node 0 serves the queue "q", and node 1 has the client.
class FailoverTest : public RemoteQueueTest {
protected:
    FailoverTest() {
        home.declare_queue(1, "q");
        publish_numbers(home, "q", 0, 3);
        pass(300);
    }
    static SimClusterOptions replicated() {
        SimClusterOptions out = options(3);
        out.shards = out.exact_timers = true;
        out.core.replicate = Replicate::durable;
        return out;
    }
    void pass(std::int64_t milliseconds) { nodes.advance(Milliseconds{milliseconds}); }
    /// Node 0 takes what clients say, and no other member hears of it.
    void mute_server() {
        nodes.mute(0, 1);
        nodes.mute(0, 2);
    }
    void kill_server() {
        nodes.run();
        nodes.crash(0);
        pass(2000);
    }
    void lose_majority() {
        nodes.crash(0);
        nodes.crash(2);
    }
    void regain_majority() {
        nodes.join(1, 2);
        pass(3000);
    }
    void hand_over(ByteView queue, std::size_t from, std::size_t to) {
        const QueueEntry& entry =
            *nodes.node(from).core().topology().find_vhost("/")->find_queue(queue);
        nodes.node(from).begin(HandOverShard{entry.home, cluster::NodeId(to + 1)});
        pass(1000);
    }
    std::vector<Bytes> rest(ByteView queue = "q") {
        SimClient& reader = nodes.client(2);
        reader.consume(1, queue, true);
        pass(100);
        return reader.take_bodies();
    }

    SimCluster nodes{replicated()};
    SimClient& home = nodes.client(0);
    SimClient& client = nodes.client(1);
};

INSTANTIATE_TEST_SUITE_P(Modes, FailoverTest, remote_modes(), name_of_mode);

TEST_P(FailoverTest, CloseOkWaitsUntilTheAcksOfACancelledConsumerAreAgreed) {
    client.consume(1, "q");
    ASSERT_EQ(deliveries(client).size(), 3u);
    mute_server();
    client.ack(1, 2, true);
    client.call<amqp::BasicCancelOk>(1, amqp::BasicCancel{"ctag", false});
    client.send(1, amqp::ChannelClose{});
    EXPECT_TRUE(client.take_all().empty());
    kill_server();
    client.expect<amqp::ChannelCloseOk>();
    EXPECT_EQ(rest(), numbers(2, 1));
}

TEST_P(FailoverTest, ATransactionIsCommittedByTheNextServer) {
    client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    ASSERT_TRUE(client.get(1, "q", false));
    mute_server();
    client.ack(1, 1);
    publish_numbers(client, "q", 3, 1);
    client.send(1, amqp::TxCommit{});
    EXPECT_TRUE(client.take_all().empty());
    kill_server();
    client.expect<amqp::TxCommitOk>();
    EXPECT_EQ(rest(), numbers(1, 3));
}

TEST_P(FailoverTest, TheTagOfAGetStaysValid) {
    ASSERT_TRUE(client.get(1, "q", false));
    kill_server();
    client.ack(1, 1);
    pass(300);
    EXPECT_EQ(
        nodes.node(1).queue("q").messages_ready + nodes.node(2).queue("q").messages_ready, 2u);
    EXPECT_EQ(rest(), numbers(1, 2));
}

TEST_P(FailoverTest, APublishToSeveralShardsIsConfirmed) {
    client.declare_queue(1, "other");
    for (const ByteView queue : {"q", "other"}) bind(client, queue, "amq.fanout");
    confirm_mode(client);
    mute_server();
    client.publish(1, "amq.fanout", "", "3");
    kill_server();
    client.expect<amqp::BasicAck>();
    EXPECT_EQ(rest(), numbers(0, 4));
}

TEST_P(FailoverTest, AConnectionThatClosesLosesNoPublish) {
    nodes.crash(0);
    publish_numbers(client, "q", 3, 2);
    client.send(0, amqp::ConnectionClose{});
    pass(2000);
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_EQ(rest(), numbers(0, 5));
}

TEST_P(FailoverTest, AHandoverLosesNoPublishOfTheServersOwnClients) {
    publish_numbers(home, "q", 3, 2);
    nodes.run();
    hand_over("q", 0, 1);
    EXPECT_EQ(rest(), numbers(0, 5));
}

TEST_P(FailoverTest, AServerThatStopsCancelsNoConsumer) {
    client.consume(1, "q");
    ASSERT_EQ(deliveries(client).size(), 3u);
    nodes.node(0).core().begin_stop(nodes.node(0).clock().now());
    nodes.node(0).end_turn();
    // It serves the queue until its own clients have gone.
    pass(300);
    home.drop();
    pass(300);
    ASSERT_TRUE(nodes.node(0).core().stopped());
    kill_server();
    EXPECT_TRUE(client.take_all().empty());
    client.ack(1, 2, true);
    publish_numbers(client, "q", 3, 1);
    pass(300);
    EXPECT_EQ(client.take_bodies(), numbers(3, 1));
    client.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    EXPECT_EQ(rest(), numbers(2, 2));
}

TEST_P(FailoverTest, AMethodDoesNotWaitForAServerThatHangs) {
    nodes.freeze(0);
    amqp::BasicGet get;
    get.queue = "q";
    client.send(1, get);
    pass(2500);
    client.expect<amqp::BasicGetOk>();
    client.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
}

TEST_P(FailoverTest, ALateDeliveryOfTheOldServerIsNotForTheNextConsumerInTheSlot) {
    home.declare_queue(1, "at-home", false);
    EXPECT_FALSE(client.get(1, "at-home"));
    client.consume(1, "q", true);
    ASSERT_EQ(deliveries(client).size(), 3u);
    nodes.stall(0, 1);
    publish_numbers(home, "q", 3, 1);
    pass(100);
    hand_over("q", 0, 2);
    client.call<amqp::BasicCancelOk>(1, amqp::BasicCancel{"ctag", false});
    amqp::BasicConsume consume;
    consume.queue = "at-home";
    consume.no_ack = true;
    client.send(1, consume);
    nodes.run();
    nodes.unstall_all();
    client.expect<amqp::BasicConsumeOk>();
    EXPECT_TRUE(client.take_all().empty());
}

TEST_P(FailoverTest, ADeadLetterGoesToAnotherShardOfTheSameNode) {
    amqp::Table arguments;
    arguments.add_string("x-dead-letter-exchange", "").add_string("x-dead-letter-routing-key", "q");
    declare(client, "work", arguments);
    publish_numbers(client, "work", 3, 1);
    pass(100);
    hand_over("work", 1, 0);
    ASSERT_TRUE(client.get(1, "work", false));
    client.nack(1, 1, false, false);
    pass(500);
    kill_server();
    EXPECT_EQ(rest(), numbers(0, 4));
    EXPECT_TRUE(rest("work").empty());
}

TEST_P(FailoverTest, WithoutAMajorityPublishesAreNackedAndTheChannelStays) {
    confirm_mode(client);
    lose_majority();
    client.publish(1, "", "q", "refused");
    pass(9500);
    EXPECT_TRUE(client.take_all().empty());
    pass(1000);
    client.expect<amqp::BasicNack>();
    regain_majority();
    publish_numbers(client, "q", 3, 1);
    client.expect<amqp::BasicAck>();
    EXPECT_EQ(rest(), numbers(0, 4));
}

TEST_P(FailoverTest, WithoutAMajorityMethodsFailTheirChannelAndDeleteNothing) {
    client.open_channel(2);
    client.open_channel(3);
    lose_majority();
    client.send(1, amqp::BasicGet{.queue = "q"});
    client.send(2, amqp::BasicConsume{.queue = "q"});
    client.send(3, amqp::QueueDelete{.queue = "q"});
    pass(10'500);
    for (int count = 0; count < 3; ++count)
        EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 404);
    regain_majority();
    EXPECT_EQ(rest(), numbers(0, 3));
}

TEST_P(FailoverTest, WithoutAMajorityAnAckIsNotAnsweredButKept) {
    ASSERT_TRUE(client.get(1, "q", false));
    lose_majority();
    client.ack(1, 1);
    client.send(1, amqp::ChannelClose{});
    pass(10'500);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
    regain_majority();
    EXPECT_EQ(rest(), numbers(1, 2));
}

}  // namespace
}  // namespace lvt::broker
