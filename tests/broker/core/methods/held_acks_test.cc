// Tests that a job in a cluster waits for its result, whichever logs the two queues have.
#include "tests/broker/core/failover/failover_fixture.h"

namespace lvt::broker {
namespace {

/// The worker at node 1 holds the three jobs of "q", which node 0 leads. Node 2 leads "results".
class HeldAcksTest : public FailoverTest {
protected:
    HeldAcksTest() {
        nodes.client(2).declare_queue(1, "results");
        client.consume(1, "q");
        pass(300);
        EXPECT_EQ(deliveries(client).size(), 3U);
    }
    void work(ByteView results, std::uint64_t first, std::uint64_t last) {
        for (std::uint64_t tag = first; tag <= last; ++tag) {
            client.publish(1, "", results, "result " + std::to_string(tag));
            client.ack(1, tag);
        }
        nodes.run();
    }
    std::uint64_t unacked() { return nodes.node(0).queue("q").messages_unacknowledged; }
};

INSTANTIATE_TEST_SUITE_P(Modes, HeldAcksTest, remote_modes(), name_of_mode);

TEST_P(HeldAcksTest, AnAckWaitsForAnotherLogAndHoldsUpNoPublish) {
    nodes.stall(2, 1);
    work("results", 1, 3);
    pass(300);
    EXPECT_EQ(nodes.node(2).queue("results").messages_ready, 3U);
    EXPECT_EQ(unacked(), 3U);
    nodes.unstall_all();
    nodes.run();
    EXPECT_EQ(unacked(), 0U);
}

TEST_P(HeldAcksTest, AnAckWaitsNoLongerThanACommit) {
    work("results", 1, 3);
    pass(10);
    EXPECT_EQ(unacked(), 0U);
}

TEST_P(HeldAcksTest, AnAckDoesNotWaitForItsOwnLog) {
    home.declare_queue(1, "beside");
    nodes.stall(0, 1);
    work("beside", 1, 3);
    EXPECT_EQ(unacked(), 0U);
}

TEST_P(HeldAcksTest, AMethodAndACloseWaitForHeldAcks) {
    nodes.stall(2, 1);
    work("results", 1, 2);
    client.send(1, amqp::BasicRecover{true});
    client.send(0, amqp::ConnectionClose{});
    pass(300);
    EXPECT_TRUE(client.take_all().empty());
    nodes.unstall_all();
    pass(300);
    EXPECT_TRUE(std::holds_alternative<amqp::ConnectionCloseOk>(client.take_all().back().method));
    EXPECT_EQ(rest(), std::vector<Bytes>{"2"});
}

TEST_P(HeldAcksTest, TheAcksOfAWorkerThatHasExitedStillApply) {
    nodes.stall(2, 1);
    work("results", 1, 3);
    client.drop();
    pass(300);
    nodes.unstall_all();
    pass(300);
    EXPECT_TRUE(rest().empty());
}

TEST_P(HeldAcksTest, ACommitOfAcksWaitsForThePublishesOfOtherChannels) {
    client.open_channel(2);
    client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    nodes.stall(2, 1);
    client.publish(2, "", "results", "result");
    client.ack(1, 3, true);
    client.send(1, amqp::TxCommit{});
    pass(300);
    EXPECT_EQ(unacked(), 3U);
    nodes.unstall_all();
    pass(300);
    client.expect<amqp::TxCommitOk>();
    EXPECT_EQ(unacked(), 0U);
}

TEST_P(HeldAcksTest, ANackedResultReturnsItsJob) {
    confirm_mode(client);
    nodes.stall(1, 2);
    work("results", 1, 1);
    nodes.cut(1, 2);
    pass(11'000);
    client.expect<amqp::BasicNack>();
    EXPECT_EQ(client.take_bodies(), std::vector<Bytes>{"0"});
}

TEST_P(HeldAcksTest, ANodeThatGivesUpResultsAlsoDropsTheAcksToTheSameLog) {
    home.declare_queue(1, "beside");
    nodes.stall(1, 0);
    work("beside", 1, 3);
    nodes.cut(0, 1);
    pass(11'000);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
    client.drop();
    nodes.unstall_all();
    nodes.join(0, 1);
    pass(1000);
    EXPECT_TRUE(rest("beside").empty());
    EXPECT_EQ(rest(), numbers(0, 3));
}

}  // namespace
}  // namespace lvt::broker
