// Tests what a client sees when its queue loses the leader or the majority.
#include "tests/broker/core/failover/failover_fixture.h"

namespace lvt::broker {
namespace {

INSTANTIATE_TEST_SUITE_P(Modes, FailoverTest, remote_modes(), name_of_mode);

TEST_P(FailoverTest, AClosedChannelHoldsNoDeliveryThatHasCrossedItsClose) {
    client.call<amqp::BasicQosOk>(1, amqp::BasicQos{0, 1, false});
    client.consume(1, "q");
    pass(100);
    nodes.stall(0, 1);
    client.ack(1, 1);
    pass(100);
    nodes.stall(1, 0);
    client.drop();
    pass(10);
    nodes.unstall_all();
    nodes.stall(1, 0);
    kill_leader();
    EXPECT_TRUE(std::ranges::contains(rest(), "1"));
}

TEST_P(FailoverTest, CloseOkWaitsUntilTheAcksOfACancelledConsumerAreCommitted) {
    client.consume(1, "q");
    ASSERT_EQ(deliveries(client).size(), 3u);
    mute_leader();
    client.ack(1, 2, true);
    client.call<amqp::BasicCancelOk>(1, amqp::BasicCancel{"ctag", false});
    client.send(1, amqp::ChannelClose{});
    EXPECT_TRUE(client.take_all().empty());
    kill_leader();
    client.expect<amqp::ChannelCloseOk>();
    EXPECT_EQ(rest(), numbers(2, 1));
}

TEST_P(FailoverTest, TheTagOfAGetStaysValid) {
    ASSERT_TRUE(client.get(1, "q", false));
    kill_leader();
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
    mute_leader();
    client.publish(1, "amq.fanout", "", "3");
    kill_leader();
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

TEST_P(FailoverTest, AHandoverLosesNoPublishOfTheLeadersOwnClients) {
    publish_numbers(home, "q", 3, 2);
    nodes.run();
    hand_over("q", 0, 1);
    EXPECT_EQ(rest(), numbers(0, 5));
}

TEST_P(FailoverTest, ALeaderThatStopsCancelsNoConsumer) {
    client.consume(1, "q");
    ASSERT_EQ(deliveries(client).size(), 3u);
    nodes.node(0).core().begin_stop(nodes.node(0).clock().now());
    nodes.node(0).end_turn();
    // The node leads the queue until its own clients have disconnected.
    pass(300);
    home.drop();
    pass(300);
    ASSERT_TRUE(nodes.node(0).core().stopped());
    kill_leader();
    EXPECT_TRUE(client.take_all().empty());
    client.ack(1, 2, true);
    publish_numbers(client, "q", 3, 1);
    pass(300);
    EXPECT_EQ(client.take_bodies(), numbers(3, 1));
    client.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    EXPECT_EQ(rest(), numbers(2, 2));
}

TEST_P(FailoverTest, AMethodDoesNotWaitForALeaderThatHangs) {
    nodes.freeze(0);
    amqp::BasicGet get;
    get.queue = "q";
    client.send(1, get);
    pass(2500);
    client.expect<amqp::BasicGetOk>();
    client.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
}

TEST_P(FailoverTest, ALateDeliveryOfTheOldLeaderIsNotForTheNextConsumerInTheSlot) {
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
    kill_leader();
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

TEST_P(FailoverTest, ADeposedLeaderRetriesUnconfirmedPublishesBeforeCloseOk) {
    mute_leader();
    publish_numbers(home, "q", 3, 4);
    home.send(0, amqp::ConnectionClose{});
    depose_leader();
    home.expect<amqp::ConnectionCloseOk>();
    EXPECT_EQ(rest(), numbers(0, 7));
}

TEST_P(FailoverTest, ADeposedLeaderEnqueuesNoPublishTwiceAndNacksNone) {
    confirm_mode(home);
    // The followers get the entries, but the leader never learns that.
    nodes.mute(1, 0);
    nodes.mute(2, 0);
    publish_numbers(home, "q", 3, 4);
    depose_leader();
    EXPECT_EQ(confirms(home), std::pair(4ul, 0ul));
    EXPECT_EQ(rest(), numbers(0, 7));
}

TEST_P(FailoverTest, WithoutAMajorityUnconfirmedPublishesEndTheConnection) {
    SimClient& closing = nodes.client(0);
    nodes.crash(1);
    nodes.crash(2);
    publish_numbers(home, "q", 3, 1);
    publish_numbers(closing, "q", 4, 1);
    closing.send(0, amqp::ConnectionClose{});
    pass(12'000);
    EXPECT_EQ(home.expect<amqp::ConnectionClose>().reply_code, 320);
    EXPECT_EQ(closing.expect<amqp::ConnectionClose>().reply_code, 320);
}

TEST_P(FailoverTest, APublishThatFindsNoLeaderDeniesCloseOk) {
    lose_majority();
    publish_numbers(client, "q", 3, 1);
    client.send(0, amqp::ConnectionClose{});
    pass(11'000);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
}

TEST_P(FailoverTest, TransientMessagesSurviveAChangeOfLeader) {
    home.publish(1, "", "q", "3", false);
    nodes.run();
    client.publish(1, "", "q", "4", false);
    pass(100);
    hand_over("q", 0, 1);
    EXPECT_EQ(rest(), numbers(0, 5));
}

TEST_P(FailoverTest, AnOrderlyStopIsNoRequeue) {
    declare_work(
        1, amqp::Table().add_string("x-queue-type", "quorum").add_long("x-delivery-limit", 1));
    client.consume(1, "work");
    client.nack(1, tag_of(deliveries(client).at(0)), false, true);
    const Received last_try = deliveries(client).at(0);
    nodes.stop(0);
    pass(2000);
    client.ack(1, tag_of(last_try));
    client.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    EXPECT_TRUE(rest("work").empty());
    EXPECT_TRUE(rest("dead").empty());
}

TEST_P(FailoverTest, TheDeliveryCountIsExactAfterAFailover) {
    declare_work(1, amqp::Table().add_string("x-queue-type", "quorum"));
    client.consume(1, "work");
    for (int count = 0; count < 5; ++count) {
        const Received delivery = deliveries(client).at(0);
        EXPECT_EQ(delivery_count(delivery), count);
        if (count == 2) kill_leader();
        client.nack(1, tag_of(delivery), false, true);
        pass(100);
    }
}

TEST_P(FailoverTest, ACancelledConsumerKeepsItsMessagesAndSettlesThem) {
    declare_work(4);
    client.consume(1, "work");
    ASSERT_EQ(deliveries(client).size(), 4u);
    client.call<amqp::BasicCancelOk>(1, amqp::BasicCancel{"ctag", false});
    SimClient& other = nodes.client(2);
    other.consume(1, "work", true);
    kill_leader();
    pass(6000);
    EXPECT_TRUE(other.take_bodies().empty());
    client.ack(1, 1);
    client.nack(1, 2, false, false);
    client.nack(1, 3, false, true);
    pass(100);
    EXPECT_EQ(other.take_bodies(), numbers(2, 1));
    client.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    pass(100);
    EXPECT_EQ(other.take_bodies(), numbers(3, 1));
    EXPECT_EQ(rest("dead"), numbers(1, 1));
}

TEST_P(FailoverTest, AMessageOfAGetIsHeldUntilItsClientsNodeIsLost) {
    ASSERT_TRUE(client.get(1, "q", false));
    hand_over("q", 0, 2);
    home.consume(1, "q", true);
    pass(100);
    EXPECT_EQ(home.take_bodies(), numbers(1, 2));
    nodes.crash(1);
    pass(100);
    EXPECT_EQ(home.take_bodies(), numbers(0, 1));
}

TEST_P(FailoverTest, CloseOkWaitsUntilRejectsReachTheNextLeader) {
    declare_work(2);
    client.consume(1, "work");
    ASSERT_EQ(deliveries(client).size(), 2u);
    nodes.crash(0);
    client.nack(1, 2, true, false);
    client.send(1, amqp::ChannelClose{});
    pass(2000);
    client.expect<amqp::ChannelCloseOk>();
    EXPECT_TRUE(rest("work").empty());
    EXPECT_EQ(rest("dead"), numbers(0, 2));
}

TEST_P(FailoverTest, ALengthLimitSparesWhatAnyConsumerOfAChannelHolds) {
    amqp::Table arguments;
    arguments.add_long("x-max-length", 1);
    declare_work(0, arguments);
    // The consumers in front of the last one make the channel wait for their messages.
    for (const ByteView name : {"a", "b", "c", "d", "work"}) {
        if (name != "work") home.declare_queue(1, name);
        client.consume(1, name, false, Bytes(name));
        for (int number = 0; number < 3; ++number) {
            publish_numbers(home, name, number, 1);
            pass(100);
        }
        ASSERT_EQ(client.take_bodies().size(), 3U);
    }
    hand_over("work", 0, 2);
    hand_over("work", 2, 0);
    EXPECT_EQ(rest("dead"), std::vector<Bytes>{});
    EXPECT_EQ(client.take_bodies(), std::vector<Bytes>{});
}

TEST_P(FailoverTest, AConsumerWhosePublishIsBlockedKeepsItsMessages) {
    const auto set_alarm = [&](bool is_on) {
        nodes.node(1).core().on_alarm({.memory = is_on}, nodes.node(1).clock().now());
        nodes.node(1).end_turn();
        pass(100);
    };
    client.consume(1, "q");
    pass(100);
    ASSERT_EQ(client.take_bodies().size(), 3U);
    set_alarm(true);
    publish_numbers(client, "q", 3, 1);
    hand_over("q", 0, 1);
    pass(6000);
    ASSERT_TRUE(entry(1, "q").here);
    EXPECT_EQ(entry(1, "q").here->unacked, 3U);
    EXPECT_EQ(entry(1, "q").here->order.ready(), 0U);
    set_alarm(false);
    EXPECT_EQ(entry(1, "q").here->unacked, 4U);
}

TEST_P(FailoverTest, AConsumerWhoseChannelWaitsForAnotherNodeKeepsItsMessagesAndItsQueue) {
    amqp::QueueDeclare other{.queue = "unreplicated"};
    nodes.client(2).call<amqp::QueueDeclareOk>(1, other);
    amqp::Table arguments;
    arguments.add_long("x-expires", 3000);
    declare_work(3, arguments);
    client.consume(1, "work");
    pass(100);
    ASSERT_EQ(client.take_bodies().size(), 3U);
    nodes.stall(2, 1);
    client.send(1, other);
    hand_over("work", 0, 1);
    pass(8000);
    nodes.unstall_all();
    pass(1000);
    client.expect<amqp::QueueDeclareOk>();
    EXPECT_TRUE(client.take_all().empty());
    EXPECT_EQ(
        nodes.client(0)
            .call<amqp::QueueDeclareOk>(1, amqp::QueueDeclare{.queue = "work", .passive = true})
            .consumer_count,
        1U);
}

TEST_P(FailoverTest, ARejectedMessageWaitsForItsTargetThroughAFailover) {
    amqp::Table arguments;
    arguments.add_string("x-queue-type", "quorum")
        .add_string("x-dead-letter-strategy", "at-least-once")
        .add_string("x-overflow", "reject-publish")
        .add_string("x-dead-letter-exchange", "")
        .add_string("x-dead-letter-routing-key", "dead");
    declare(home, "work", arguments);
    publish_numbers(home, "work", 0, 2);
    pass(100);
    ASSERT_TRUE(client.get(1, "work", false));
    client.send(1, amqp::BasicReject{1, false});
    pass(500);
    kill_leader();
    EXPECT_EQ(rest("work"), numbers(1, 1));
    client.declare_queue(1, "dead");
    pass(20'000);
    EXPECT_EQ(rest("dead"), numbers(0, 1));
}

TEST_P(FailoverTest, AConsumerOutlastsALongLossOfTheMajority) {
    client.consume(1, "q");
    ASSERT_EQ(deliveries(client).size(), 3u);
    lose_majority();
    pass(15'000);
    regain_majority();
    EXPECT_TRUE(client.take_all().empty());
    publish_numbers(client, "q", 3, 1);
    pass(100);
    EXPECT_EQ(client.take_bodies(), numbers(3, 1));
}

TEST_P(FailoverTest, NewQueuesOfARestartedNodeShareTheLogOfItsOldOnes) {
    kill_leader();
    nodes.join(0, 1);
    nodes.join(0, 2);
    pass(500);
    SimClient& again = nodes.client(0);
    for (const Bytes& name : numbers(0, 8)) {
        again.declare_queue(1, name);
        EXPECT_EQ(entry(0, name).home, entry(0, "q").home);
    }
}

TEST_P(FailoverTest, NewQueuesAvoidAShardWithoutAMajority) {
    SimClusterOptions options = replicating_options();
    options.nodes = 5;
    options.shards = false;
    SimCluster five(options);
    const auto node = [](std::uint64_t id) { return cluster::NodeId{id}; };
    ChangeDefinitions change;
    change.commands.emplace_back(
        FoundShards{
            {{node(1001), {node(1), node(4), node(5)}},
             {node(1003), {node(2), node(3), node(4)}}}});
    five.node(0).begin(std::move(change));
    five.advance(Milliseconds{300});
    five.crash(3);
    five.crash(4);
    five.advance(Milliseconds{2000});
    SimClient& declarer = five.client(0);
    for (const Bytes& name : numbers(0, 8)) {
        declarer.declare_queue(1, name);
        EXPECT_EQ(
            five.node(0).core().topology().find_vhost("/")->find_queue(name)->home, node(1003));
    }
}

TEST_P(FailoverTest, AMajorityRecoversIfItsLongestLogBelongsToACopyingMember) {
    SimClusterOptions options = replicating_options();
    options.core.shard_log_bytes_max = 2000;
    SimCluster three(options);
    SimClient& publisher = three.client(0);
    publisher.declare_queue(1, "q");
    confirm_mode(publisher);
    three.crash(2);
    for (const int first : {0, 100}) {
        publish_numbers(publisher, "q", first, 100);
        three.run();
    }
    // Node 1 has all entries, and does not know that the last ones are committed.
    three.crash(1);
    const Topology& topology = three.node(0).core().topology();
    three.node(0).begin(ShortenShardLog{topology.find_vhost("/")->find_queue("q")->home});
    // Node 2 gets the log's snapshot and the next entry, but none of the older messages.
    three.stall(2, 0);
    three.join(0, 2);
    three.advance(Milliseconds{200});
    publish_numbers(publisher, "q", 200, 1);
    three.advance(Milliseconds{200});
    ASSERT_EQ(confirms(publisher), std::pair(201ul, 0ul));
    ASSERT_TRUE(std::ranges::any_of(three.node(2).core().shard_status(), &ShardStatus::is_behind));
    three.crash(0);
    three.unstall_all();
    three.join(1, 2);
    three.advance(Milliseconds{5000});
    SimClient& reader = three.client(2);
    reader.consume(1, "q", true);
    three.advance(Milliseconds{100});
    EXPECT_EQ(reader.take_bodies(), numbers(0, 201));
}

}  // namespace
}  // namespace lvt::broker
