// Tests scripts that reset queues at other nodes with no-wait, and then close their connection.
#include "tests/broker/core/failover/failover_fixture.h"

namespace lvt::broker {
namespace {

amqp::QueuePurge purge_of(const char* queue) { return {.queue = queue, .no_wait = true}; }

/// Node 0 leads the empty queue "work", and node 2 leads "results".
class QueueResetTest : public FailoverTest {
protected:
    QueueResetTest() {
        pass(100);
        home.declare_queue(1, "work");
        nodes.client(2).declare_queue(1, "results");
    }
    void reset_behind_commit_and_close() {
        client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
        pass(300);
        nodes.stall(2, 1);
        client.publish(1, "", "results", "old");
        client.send(1, amqp::TxCommit{});
        for (int purge = 0; purge < 2; ++purge)
            client.send(1, amqp::QueuePurge{.queue = "results", .no_wait = true});
        client.publish(1, "", "results", "done");
        client.send(1, amqp::TxCommit{});
        client.send(0, amqp::ConnectionClose{});
        pass(10);
        nodes.unstall_all();
    }
    /// Sends the methods and a reset of "results", while the node of the queue "local" is silent.
    void reset_behind(const std::vector<amqp::Method>& methods) {
        home.call<amqp::QueueDeclareOk>(1, amqp::QueueDeclare{.queue = "local"});
        publish_numbers(home, "results", 0, 3);
        pass(300);
        nodes.stall(0, 1);
        for (const amqp::Method& method : methods) client.send(1, method);
        client.send(1, purge_of("results"));
        client.publish(1, "", "results", "done");
        client.send(0, amqp::ConnectionClose{});
        pass(100);
    }
    void lose_silent_node() {
        nodes.crash(0);
        nodes.unstall_all();
        pass(3000);
    }
    void expect_result() {
        pass(1000);
        EXPECT_EQ(rest("results"), std::vector<Bytes>{"done"});
    }
};

INSTANTIATE_TEST_SUITE_P(Modes, QueueResetTest, remote_modes(), name_of_mode);

TEST_P(QueueResetTest, AWaveOfWaitingClosesEndsWithTheirPurges) {
    std::vector<SimClient*> programs(140);
    for (SimClient*& program : programs) program = &nodes.client(1);
    nodes.stall(0, 1);
    for (SimClient* const program : programs) {
        program->send(1, amqp::QueuePurge{.queue = "work", .no_wait = true});
        program->send(0, amqp::ConnectionClose{});
    }
    pass(10);
    nodes.unstall_all();
    pass(500);
    for (SimClient* const program : programs) program->expect<amqp::ConnectionCloseOk>();
}

TEST_P(QueueResetTest, ACloseKeepsAPublishBehindPurgesThatTakeLong) {
    pass(300);
    nodes.stall(2, 1);
    for (const char* const queue : {"results", "work", "results", "results"})
        client.send(1, amqp::QueuePurge{.queue = queue, .no_wait = true});
    client.publish(1, "", "results", "done");
    client.send(0, amqp::ConnectionClose{});
    pass(3000);
    nodes.unstall_all();
    nodes.stall(0, 1);
    pass(3000);
    nodes.unstall_all();
    expect_result();
    client.expect<amqp::ConnectionCloseOk>();
}

TEST_P(QueueResetTest, ACloseKeepsAPublishBehindPurgesAndACommit) {
    reset_behind_commit_and_close();
    expect_result();
}

TEST_P(QueueResetTest, ACloseWaitsAsLongAsANodeMayHang) {
    reset_behind({purge_of("local"), purge_of("results")});
    pass(20'000);
    nodes.unstall_all();
    expect_result();
    client.expect<amqp::ConnectionCloseOk>();
}

TEST_P(QueueResetTest, AMethodForALostNodeFailsWithTheRestOfItsChannelAndTheClose) {
    reset_behind({purge_of("local")});
    pass(100);
    nodes.cut(0, 1);
    pass(100);
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 404);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
    EXPECT_EQ(rest("results"), numbers(0, 3));
}

TEST_P(QueueResetTest, ThePurgesOfAClientThatGivesUpItsCloseStillRun) {
    reset_behind({purge_of("local"), purge_of("local"), purge_of("results")});
    pass(500);
    client.drop();
    pass(100);
    nodes.unstall_all();
    pass(1000);
    EXPECT_LE(rest("results").size(), 1U);
}

TEST_P(QueueResetTest, AnAlarmThatBeginsWhileACloseWaitsDropsNoPublish) {
    reset_behind({purge_of("local"), purge_of("results")});
    nodes.node(1).core().on_alarm({.disk = true}, nodes.node(1).clock().now());
    nodes.unstall_all();
    expect_result();
    client.expect<amqp::ConnectionCloseOk>();
}

TEST_P(QueueResetTest, AnAlarmThatHasBegunBeforeAWaitingCloseBlocksItsPublishes) {
    nodes.node(1).core().on_alarm({.disk = true}, nodes.node(1).clock().now());
    nodes.stall(2, 1);
    for (int purge = 0; purge < 2; ++purge) client.send(1, purge_of("results"));
    client.publish(1, "", "results", "done");
    client.send(0, amqp::ConnectionClose{});
    pass(100);
    nodes.unstall_all();
    pass(1000);
    EXPECT_TRUE(rest("results").empty());
}

TEST_P(QueueResetTest, AClientThatExitsKeepsAQueueThatItDeclaresAgain) {
    pass(300);
    nodes.stall(2, 1);
    nodes.stall(1, 2);
    client.send(1, amqp::QueueDelete{.queue = "results", .no_wait = true});
    client.send(1, amqp::QueueDeclare{.queue = "results", .durable = true, .no_wait = true});
    client.publish(1, "", "results", "done");
    nodes.run();
    client.drop();
    pass(100);
    nodes.unstall_all();
    expect_result();
}

TEST_P(QueueResetTest, ACloseKeepsAnUnreplicatedQueueThatIsDeclaredAgain) {
    home.call<amqp::QueueDeclareOk>(1, amqp::QueueDeclare{.queue = "local"});
    pass(100);
    ASSERT_FALSE(entry(0, "local").replicated);
    nodes.stall(0, 1);
    client.send(1, amqp::QueueDelete{.queue = "local", .no_wait = true});
    client.send(1, amqp::QueueDeclare{.queue = "local", .no_wait = true});
    client.send(0, amqp::ConnectionClose{});
    pass(10);
    nodes.unstall_all();
    pass(1000);
    client.expect<amqp::ConnectionCloseOk>();
    home.publish(1, "", "local", "seed");
    pass(100);
    EXPECT_EQ(rest("local"), std::vector<Bytes>{"seed"});
}

}  // namespace
}  // namespace lvt::broker
