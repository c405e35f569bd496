// Tests that a node serves clients only under a lease, and that its errors are final.
#include "broker/core/definitions/service.h"

#include "tests/broker/core/failover/failover_fixture.h"

namespace lvt::broker {
namespace {

class ServiceTest : public FailoverTest {
protected:
    bool serves(std::size_t node) {
        return nodes.node(node).core().is_serving(nodes.node(node).clock().now());
    }
    const QueueEntry* find(std::size_t node, ByteView queue) {
        return nodes.node(node).core().topology().find_vhost("/")->find_queue(queue);
    }
    static void expect_cut_off(SimClient& one) {
        const auto close = one.expect<amqp::ConnectionClose>();
        EXPECT_EQ(close.reply_code, 320);
        EXPECT_TRUE(close.reply_text.contains(kOutOfService)) << close.reply_text;
    }
};

INSTANTIATE_TEST_SUITE_P(Modes, ServiceTest, remote_modes(), name_of_mode);

TEST_P(ServiceTest, ANodeWithoutALeasePausesAndKeepsItsClients) {
    confirm_mode(client);
    nodes.hold_metadata(1, true);
    pass(3400);
    EXPECT_FALSE(serves(1));
    home.call<amqp::QueueBindOk>(1, amqp::QueueBind{.queue = "q", .exchange = "amq.fanout"});
    client.publish(1, "amq.fanout", "", "routed by the new binding");
    pass(6000);
    EXPECT_TRUE(client.take_all().empty());
    nodes.hold_metadata(1, false);
    pass(100);
    client.expect<amqp::BasicAck>();
    EXPECT_EQ(rest().back(), "routed by the new binding");
}

TEST_P(ServiceTest, AChangeIsAnsweredOnlyWhenNoNodeServesWithoutIt) {
    nodes.hold_metadata(1, true);
    home.send(1, amqp::QueueBind{.queue = "q", .exchange = "amq.fanout"});
    pass(100);
    SimClient& second = nodes.client(2);
    second.send(1, amqp::QueueBind{.queue = "q", .exchange = "amq.fanout"});
    pass(2800);
    EXPECT_TRUE(serves(1));
    EXPECT_TRUE(home.take_all().empty());
    EXPECT_TRUE(second.take_all().empty());
    pass(600);
    home.expect<amqp::QueueBindOk>();
    second.expect<amqp::QueueBindOk>();
    home.declare_queue(1, "at once");
}

TEST_P(ServiceTest, TheQueuesOfAPausedNodeDeliverNothing) {
    home.declare_queue(1, "own", false);
    client.consume(1, "own", true);
    nodes.hold_metadata(0, true);
    pass(3100);
    client.publish(1, "", "own", "waits");
    pass(100);
    EXPECT_TRUE(client.take_all().empty());
    nodes.hold_metadata(0, false);
    EXPECT_EQ(client.take_bodies(), std::vector<Bytes>{"waits"});
}

TEST_P(ServiceTest, ANodeLosesItsClientsAfterTenSecondsAndAdmitsNoOthers) {
    nodes.hold_metadata(1, true);
    pass(9900);
    EXPECT_TRUE(client.take_all().empty());
    pass(200);
    expect_cut_off(client);
    SimClient& late = nodes.node(1).begin_login("guest", "guest");
    late.expect<amqp::ConnectionTune>();
    late.send(0, amqp::ConnectionTuneOk{2047, 131072, 0});
    late.send(0, amqp::ConnectionOpen{.virtual_host = "/"});
    expect_cut_off(late);
    nodes.hold_metadata(1, false);
    pass(100);
    EXPECT_TRUE(serves(1));
    EXPECT_EQ(nodes.client(1).get(1, "q").value().body, "0");
}

TEST_P(ServiceTest, AChangeThatHasFailedNeverApplies) {
    nodes.hold_metadata(0, true);
    home.send(1, amqp::QueueDelete{.queue = "q"});
    nodes.node(0).begin(ChangeDefinitions{{DeleteUser{"guest"}}});
    pass(10'100);
    expect_cut_off(home);
    EXPECT_EQ(nodes.node(0).answers().back().reply.outcome, AdminOutcome::unavailable);
    nodes.hold_metadata(0, false);
    pass(1000);
    EXPECT_EQ(nodes.client(0).get(1, "q").value().body, "0");
}

TEST_P(ServiceTest, AChangeAtTheEndOfTheLeaseEndsWithItsConnection) {
    nodes.hold_metadata(0, true);
    pass(2500);
    home.send(1, amqp::QueueDelete{.queue = "q"});
    pass(7600);
    expect_cut_off(home);
    nodes.hold_metadata(0, false);
    pass(1000);
    EXPECT_EQ(nodes.client(0).get(1, "q").value().body, "0");
}

TEST_P(ServiceTest, AForwardedCommandThatHasFailedNeverRuns) {
    nodes.stall(1, 0);
    client.send(1, amqp::QueuePurge{.queue = "q"});
    pass(10);
    nodes.hold_metadata(1, true);
    pass(10'100);
    EXPECT_TRUE(std::holds_alternative<amqp::ConnectionClose>(client.take_all().back().method));
    nodes.unstall_all();
    nodes.hold_metadata(1, false);
    pass(1000);
    EXPECT_EQ(rest(), numbers(0, 3));
}

TEST_P(ServiceTest, AnOperatorChangesNothingAtANodeThatIsOutOfService) {
    nodes.hold_metadata(0, true);
    pass(10'100);
    EXPECT_EQ(nodes.node(0).administer(PurgeQueue{"/", "q"}).outcome, AdminOutcome::unavailable);
    nodes.node(0).begin(ChangeDefinitions{{DeleteQueue{"/", "q", {}}}});
    pass(4900);
    EXPECT_TRUE(nodes.node(0).answers().empty());
    pass(200);
    ASSERT_FALSE(nodes.node(0).answers().empty());
    EXPECT_EQ(nodes.node(0).answers().back().reply.outcome, AdminOutcome::unavailable);
    nodes.hold_metadata(0, false);
    pass(1000);
    EXPECT_EQ(rest(), numbers(0, 3));
}

TEST_P(ServiceTest, ANodeThatHasHungRunsNoCommandThatItFindsThen) {
    home.declare_queue(1, "own", false);
    publish_numbers(home, "own", 0, 2);
    pass(100);
    nodes.freeze(0);
    client.send(1, amqp::QueuePurge{.queue = "own"});
    pass(10'100);
    nodes.wake(0);
    pass(100);
    client.expect<amqp::ChannelClose>();
    EXPECT_EQ(rest("own"), numbers(0, 2));
}

TEST_P(ServiceTest, AnExpulsionEndsTheQueuesStreamsAndClientsOfANode) {
    client.declare_queue(1, "own", false);
    client.consume(1, "q");
    pass(100);
    EXPECT_EQ(deliveries(client).size(), 3U);
    nodes.hold_metadata(1, true);
    nodes.expel(1);
    EXPECT_EQ(find(0, "own"), nullptr);
    EXPECT_FALSE(nodes.joined(0, 1));
    EXPECT_EQ(rest(), numbers(0, 3));
    nodes.hold_metadata(1, false);
    pass(9000);
    // What the node has sent may still be accepted until its pause is over.
    EXPECT_FALSE(serves(1));
    EXPECT_TRUE(client.take_all().empty());
    pass(1100);
    expect_cut_off(client);
    EXPECT_TRUE(serves(1));
    nodes.client(1).declare_queue(1, "own", false);
}

TEST_P(ServiceTest, ANewLeaderDestroysNothingThatASlowNodeMayHold) {
    declare(home, "short", amqp::Table().add_long("x-max-length", 3));
    publish_numbers(home, "short", 0, 3);
    client.consume(1, "q", false, "first");
    pass(300);
    ASSERT_EQ(deliveries(client).size(), 3U);
    client.consume(1, "short", false, "second");
    pass(300);
    ASSERT_EQ(deliveries(client).size(), 3U);
    nodes.stall(1, 2);
    hand_over("q", 0, 2);
    SimClient& other = nodes.client(2);
    other.publish(1, "", "short", "3");
    other.send(1, amqp::QueuePurge{.queue = "q"});
    pass(2000);
    EXPECT_TRUE(other.take_all().empty());
    nodes.unstall_all();
    pass(100);
    EXPECT_EQ(other.expect<amqp::QueuePurgeOk>().message_count, 0U);
    // The fourth message has pushed out none of the three that the client holds.
    EXPECT_EQ(nodes.node(2).queue("short").messages_unacknowledged, 4U);
    client.drop();
    pass(100);
    EXPECT_EQ(rest(), numbers(0, 3));
}

TEST_P(ServiceTest, TheSingleActiveConsumerOfASlowNodeStaysActive) {
    declare(home, "single", amqp::Table().add_bool("x-single-active-consumer", true));
    client.consume(1, "single", false);
    SimClient& standby = nodes.client(2);
    standby.consume(1, "single", false);
    publish_numbers(home, "single", 0, 1);
    pass(300);
    ASSERT_EQ(client.take_bodies(), numbers(0, 1));
    nodes.stall(1, 2);
    hand_over("single", 0, 2);
    standby.publish(1, "", "single", "next");
    pass(2000);
    EXPECT_TRUE(standby.take_all().empty());
    nodes.unstall_all();
    pass(100);
    EXPECT_EQ(client.take_bodies(), std::vector<Bytes>{"next"});
    EXPECT_TRUE(standby.take_all().empty());
}

TEST_P(ServiceTest, ASingleActiveConsumerThatHasReportedWaitsForNoOtherNode) {
    declare(home, "single", amqp::Table().add_bool("x-single-active-consumer", true));
    SimClient& active = nodes.client(2);
    active.consume(1, "single", false);
    publish_numbers(home, "single", 0, 1);
    pass(300);
    ASSERT_EQ(active.take_bodies(), numbers(0, 1));
    nodes.stall(1, 2);
    hand_over("single", 0, 2);
    active.publish(1, "", "single", "next");
    pass(100);
    EXPECT_EQ(active.take_bodies(), std::vector<Bytes>{"next"});
}

TEST_P(ServiceTest, TheExclusiveConsumerOfASlowNodeKeepsItsQueue) {
    const amqp::BasicConsume exclusive{.queue = "q", .consumer_tag = "c", .exclusive = true};
    client.send(1, exclusive);
    pass(300);
    client.expect<amqp::BasicConsumeOk>();
    ASSERT_EQ(client.take_bodies(), numbers(0, 3));
    nodes.stall(1, 2);
    hand_over("q", 0, 2);
    SimClient& rival = nodes.client(2);
    rival.send(1, exclusive);
    pass(2000);
    EXPECT_TRUE(rival.take_all().empty());
    nodes.unstall_all();
    pass(100);
    EXPECT_EQ(rival.expect<amqp::ChannelClose>().reply_code, 403);
    EXPECT_TRUE(client.take_all().empty());
}

TEST_P(ServiceTest, ANodeThatNobodyHasExpelledKeepsItsQueuesThatAreNotDurable) {
    client.declare_queue(1, "own", false);
    client.publish(1, "", "own", "kept");
    nodes.hold_metadata(1, true);
    pass(11'000);
    nodes.hold_metadata(1, false);
    pass(100);
    EXPECT_EQ(rest("own"), std::vector<Bytes>{"kept"});
}

}  // namespace
}  // namespace lvt::broker
