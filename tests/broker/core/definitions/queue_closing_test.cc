// Tests that a conditional deletion sees the messages and consumers of every node.
#include "tests/broker/core/failover/failover_fixture.h"

namespace lvt::broker {
namespace {

/// Node 0 leads the empty queue "work". What the exchange "in" cannot route goes to "rest".
class QueueClosingTest : public FailoverTest {
protected:
    QueueClosingTest() {
        home.declare_queue(1, "work");
        home.declare_queue(1, "rest");
        bind(home, "rest", "amq.fanout");
        declare_exchange(home, "in", "fanout");
        confirm_mode(client);
        pass(300);
    }
    static void declare_exchange(SimClient& one, const Bytes& name, const Bytes& type) {
        amqp::ExchangeDeclare method{.exchange = name, .type = type, .durable = true};
        method.arguments.add_string("alternate-exchange", "amq.fanout");
        method.arguments.add_string("x-delayed-type", "fanout");
        one.call<amqp::ExchangeDeclareOk>(1, method);
        bind(one, "work", name);
    }
    /// The deletion waits, because the marker of node 2 does not arrive.
    void close_work() {
        nodes.stall(2, 0);
        home.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true});
        pass(100);
        EXPECT_TRUE(home.take_all().empty());
    }
    bool has_work() {
        return nodes.node(1).core().topology().find_vhost("/")->find_queue("work") != nullptr;
    }
    void expect_refusal(ByteView text) {
        const auto close = home.expect<amqp::ChannelClose>();
        EXPECT_EQ(close.reply_code, 406);
        EXPECT_TRUE(close.reply_text.contains(text)) << close.reply_text;
    }
};

INSTANTIATE_TEST_SUITE_P(Modes, QueueClosingTest, remote_modes(), name_of_mode);

TEST_P(QueueClosingTest, AMessageOnItsWayKeepsTheQueue) {
    nodes.stall(1, 0);
    client.publish(1, "in", "", "early");
    nodes.run();
    home.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true});
    pass(5000);
    nodes.unstall_all();
    pass(100);
    expect_refusal("not empty");
    client.expect<amqp::BasicAck>();
    EXPECT_EQ(rest("work"), std::vector<Bytes>{"early"});
}

TEST_P(QueueClosingTest, AConsumerOnItsWayToAnExpiringQueueIsToldOfItsEnd) {
    amqp::Table arguments;
    arguments.add_int("x-expires", 1000);
    declare(home, "brief", arguments);
    nodes.stall(1, 0);
    client.send(1, amqp::BasicConsume{.queue = "brief", .consumer_tag = "c"});
    pass(3000);
    nodes.unstall_all();
    pass(100);
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 404);
}

TEST_P(QueueClosingTest, APublishWaitsForTheVerdictAndIsRoutedThen) {
    close_work();
    client.publish(1, "in", "", "late");
    pass(1000);
    EXPECT_TRUE(client.take_all().empty());
    nodes.unstall_all();
    pass(100);
    home.expect<amqp::QueueDeleteOk>();
    client.expect<amqp::BasicAck>();
    EXPECT_EQ(rest("rest"), std::vector<Bytes>{"late"});
}

TEST_P(QueueClosingTest, ACommitWaitsForTheVerdict) {
    SimClient& other = nodes.client(1);
    other.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    other.publish(1, "in", "", "buffered");
    close_work();
    other.send(1, amqp::TxCommit{});
    pass(100);
    EXPECT_TRUE(other.take_all().empty());
    nodes.unstall_all();
    pass(100);
    other.expect<amqp::TxCommitOk>();
    EXPECT_EQ(rest("rest"), std::vector<Bytes>{"buffered"});
}

TEST_P(QueueClosingTest, ADueMessageOfAnotherNodeWaitsForTheVerdict) {
    declare_exchange(client, "later", "x-delayed-message");
    amqp::Table headers;
    headers.add_int("x-delay", 500);
    client.publish_with(
        1, "later", "", amqp::PropertiesBuilder().set_headers(headers).build(), "due");
    close_work();
    pass(1000);
    nodes.unstall_all();
    pass(3000);
    home.expect<amqp::QueueDeleteOk>();
    EXPECT_EQ(rest("rest"), std::vector<Bytes>{"due"});
}

TEST_P(QueueClosingTest, ADeadLetterWaitsForTheVerdict) {
    amqp::Table arguments;
    arguments.add_string("x-dead-letter-exchange", "in");
    arguments.add_int("x-message-ttl", 500);
    declare(client, "source", arguments);
    client.publish(1, "", "source", "dead");
    close_work();
    pass(1000);
    nodes.unstall_all();
    pass(3000);
    home.expect<amqp::QueueDeleteOk>();
    EXPECT_EQ(rest("rest"), std::vector<Bytes>{"dead"});
}

TEST_P(QueueClosingTest, ADeclarationWaitsForTheVerdictAndCreatesTheQueueAgain) {
    close_work();
    client.send(1, amqp::QueueDeclare{.queue = "work", .durable = true});
    pass(100);
    EXPECT_TRUE(client.take_all().empty());
    nodes.unstall_all();
    pass(100);
    home.expect<amqp::QueueDeleteOk>();
    client.expect<amqp::QueueDeclareOk>();
    EXPECT_TRUE(has_work());
}

TEST_P(QueueClosingTest, AnExpulsionEndsTheWaitForAMarker) {
    nodes.freeze(2);
    close_work();
    pass(10'000);
    nodes.expel(2);
    pass(300);
    home.expect<amqp::QueueDeleteOk>();
}

TEST_P(QueueClosingTest, AQueueWithoutAVerdictIsReopened) {
    close_work();
    client.publish(1, "in", "", "late");
    pass(21'000);
    expect_refusal("could not judge");
    client.expect<amqp::BasicAck>();
    nodes.unstall_all();
    EXPECT_EQ(rest("work"), std::vector<Bytes>{"late"});
}

TEST_P(QueueClosingTest, TheNextLeaderReopensTheQueueAndVoidsALateVerdict) {
    close_work();
    nodes.hold_metadata(0, true);
    nodes.unstall_all();
    pass(100);
    mute_leader();
    client.publish(1, "in", "", "confirmed");
    pass(6000);
    client.expect<amqp::BasicAck>();
    nodes.unmute_all();
    nodes.hold_metadata(0, false);
    pass(2000);
    expect_refusal("not empty");
    EXPECT_EQ(rest("work"), std::vector<Bytes>{"confirmed"});
}

TEST_P(QueueClosingTest, ALeaderWithoutItsLeaseGivesNoVerdict) {
    nodes.delay_groups(Milliseconds{200});
    pass(2000);
    home.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true});
    pass(50);
    EXPECT_TRUE(has_work());
    pass(1000);
    home.expect<amqp::QueueDeleteOk>();
}

TEST_P(QueueClosingTest, AnOperatorsDeletionSeesAMessageOnItsWay) {
    nodes.stall(1, 0);
    client.publish(1, "in", "", "early");
    nodes.run();
    nodes.node(0).begin(RemoveQueue{"/", "work", true, false});
    pass(100);
    nodes.unstall_all();
    pass(100);
    EXPECT_EQ(nodes.node(0).answers().back().reply.outcome, AdminOutcome::not_empty);
}

}  // namespace
}  // namespace lvt::broker
