// Tests deletions that reach the cluster only after their node has lost the queue's leadership.
#include "tests/broker/core/failover/failover_fixture.h"

namespace lvt::broker {
namespace {

class LateDeletionTest : public FailoverTest {
protected:
    LateDeletionTest() {
        pass(100);
        confirm_mode(client);
    }
    /// The next leader confirms a message, and then the proposals of node 0 arrive.
    void publish_at_next_leader() {
        ASSERT_TRUE(entry(0, "work").is_judged || entry(0, "work").going);
        mute_leader();
        pass(2000);
        publish_numbers(client, "work", 0, 1);
        pass(100);
        client.expect<amqp::BasicAck>();
        nodes.unmute_all();
        nodes.hold_metadata(0, false);
        pass(500);
    }
    static void publish_mandatory(SimClient& publisher, ByteView exchange, ByteView key = "") {
        publisher.publish(1, exchange, key, "needed", true, true);
    }
    void publish_delayed() {
        amqp::Table headers;
        headers.add_long("x-delay", 100);
        amqp::PropertiesBuilder properties;
        properties.set_headers(headers);
        home.publish_with(1, "later", "", properties.build(), "due");
    }
    bool exists() {
        return nodes.node(2).core().topology().find_vhost("/")->find_queue("work") != nullptr;
    }
};

INSTANTIATE_TEST_SUITE_P(Modes, LateDeletionTest, remote_modes(), name_of_mode);

TEST_P(LateDeletionTest, AnExpirySparesTheMessagesOfTheNextLeader) {
    amqp::Table arguments;
    arguments.add_long("x-expires", 5000);
    declare(home, "work", arguments);
    pass(4900);
    nodes.hold_metadata(0, true);
    pass(200);
    publish_at_next_leader();
    ASSERT_TRUE(exists());
    EXPECT_TRUE(client.get(1, "work"));
    // The first leader can still delete the queue when it leads again.
    hand_over("work", entry(1, "work").here ? 1 : 2, 0);
    pass(6000);
    EXPECT_FALSE(exists());
}

TEST_P(LateDeletionTest, TheNextLeaderChecksTheConditionAgain) {
    home.declare_queue(1, "work");
    nodes.hold_metadata(0, true);
    home.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true});
    pass(10);
    publish_at_next_leader();
    EXPECT_EQ(home.expect<amqp::ChannelClose>().reply_code, 406);
    EXPECT_EQ(rest("work"), numbers(0, 1));
}

TEST_P(LateDeletionTest, AnAlternateExchangeLeavesACommitAtomic) {
    amqp::ExchangeDeclare exchange{.exchange = "results", .type = "fanout"};
    exchange.arguments.add_string("alternate-exchange", "amq.fanout");
    home.call<amqp::ExchangeDeclareOk>(1, exchange);
    home.declare_queue(1, "work");
    bind(home, "work", "results");
    SimClient& worker = nodes.client(1);
    worker.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    ASSERT_TRUE(worker.get(1, "q", false));
    nodes.stall(0, 1);
    worker.ack(1, 1);
    worker.publish(1, "results", "", "result", true);
    worker.send(1, amqp::TxCommit{});
    pass(50);
    nodes.crash(1);
    pass(2000);
    EXPECT_EQ(rest("work").size(), 1U);
    EXPECT_EQ(rest(), numbers(1, 2));
}

TEST_P(LateDeletionTest, ACommitDoesNotRouteThroughALaterExchangeOfTheSameName) {
    amqp::ExchangeDeclare exchange{.exchange = "jobs", .type = "fanout"};
    exchange.arguments.add_string("alternate-exchange", "amq.fanout");
    home.call<amqp::ExchangeDeclareOk>(1, exchange);
    home.declare_queue(1, "work");
    bind(home, "work", "jobs");
    SimClient& worker = nodes.client(1);
    worker.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    worker.publish(1, "jobs", "", "early");
    pass(10);
    home.call<amqp::QueueDeleteOk>(1, amqp::QueueDelete{.queue = "work"});
    home.call<amqp::ExchangeDeleteOk>(1, amqp::ExchangeDelete{.exchange = "jobs"});
    home.call<amqp::ExchangeDeclareOk>(1, exchange);
    bind(home, "q", "jobs");
    worker.call<amqp::TxCommitOk>(1, amqp::TxCommit{});
    EXPECT_EQ(rest(), numbers(0, 3));
}

TEST_P(LateDeletionTest, ADeletionThatCanLoseNothingDoesNotStallADelayedExchange) {
    amqp::ExchangeDeclare exchange{
        .exchange = "later", .type = "x-delayed-message", .durable = true};
    exchange.arguments.add_string("x-delayed-type", "fanout");
    home.call<amqp::ExchangeDeclareOk>(1, exchange);
    home.call<amqp::QueueDeclareOk>(1, amqp::QueueDeclare{.queue = "work"});
    for (const ByteView queue : {"work", "q"}) bind(home, queue, "later");
    publish_delayed();
    nodes.hold_metadata(0, true);
    home.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true});
    pass(500);
    EXPECT_EQ(rest().size(), 4U);
}

TEST_P(LateDeletionTest, APublishCountsAsEarlierThanADeletionWithoutACondition) {
    home.declare_queue(1, "work");
    nodes.stall(1, 0);
    publish_mandatory(client, "", "work");
    pass(10);
    home.send(1, amqp::QueueDelete{.queue = "work"});
    pass(100);
    ASSERT_FALSE(exists());
    nodes.unstall_all();
    pass(100);
    client.expect<amqp::BasicAck>();
}

TEST_P(LateDeletionTest, APublishThatRacesWithTheDeletionOfItsVirtualHostGetsNoNack) {
    nodes.hold_metadata(1, true);
    nodes.stall(1, 0);
    publish_mandatory(client, "", "q");
    pass(10);
    nodes.node(0).begin(ChangeDefinitions{{DeleteVhost{"/"}}, {}});
    pass(100);
    nodes.unstall_all();
    pass(100);
    nodes.hold_metadata(1, false);
    pass(100);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
}

TEST_P(LateDeletionTest, AQueueWhoseDeletionIsCancelledHasWhatWasConfirmedMeanwhile) {
    home.declare_queue(1, "work");
    client.declare_queue(1, "other");
    for (const ByteView queue : {"work", "other"}) bind(client, queue, "amq.fanout");
    nodes.hold_metadata(0, true);
    home.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true});
    pass(10);
    client.publish(1, "amq.fanout", "", "both");
    pass(50);
    client.expect<amqp::BasicAck>();
    publish_at_next_leader();
    EXPECT_EQ(rest("work").size(), 2U);
}

TEST_P(LateDeletionTest, AQueueServesItsConsumersUntilItsDeletionIsApplied) {
    home.declare_queue(1, "work");
    SimClient& worker = nodes.client(0);
    worker.consume(1, "work", true);
    nodes.hold_metadata(0, true);
    home.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true});
    pass(10);
    publish_numbers(client, "work", 0, 1);
    pass(100);
    client.expect<amqp::BasicAck>();
    EXPECT_EQ(worker.take_bodies(), numbers(0, 1));
}

TEST_P(LateDeletionTest, IfUnusedWaitsForTheConsumersOfASlowNode) {
    home.declare_queue(1, "work");
    nodes.client(2).consume(1, "work", true);
    nodes.stall(2, 1);
    hand_over("work", 0, 1);
    publish_numbers(client, "work", 0, 1);
    pass(100);
    client.expect<amqp::BasicAck>();
    client.send(1, amqp::QueueDelete{.queue = "work", .if_unused = true});
    pass(100);
    nodes.unstall_all();
    pass(100);
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 406);
    EXPECT_TRUE(exists());
}

TEST_P(LateDeletionTest, ADeletionWithoutAConditionStillApplies) {
    home.declare_queue(1, "work");
    nodes.hold_metadata(0, true);
    home.send(1, amqp::QueueDelete{.queue = "work"});
    pass(10);
    publish_at_next_leader();
    home.expect<amqp::QueueDeleteOk>();
    EXPECT_FALSE(exists());
}

}  // namespace
}  // namespace lvt::broker
