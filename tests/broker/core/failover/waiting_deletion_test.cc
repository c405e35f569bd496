// Tests deletions and purges that wait until the leader of their queue is sure of its state.
#include "tests/broker/core/failover/failover_fixture.h"

namespace lvt::broker {
namespace {

/// Node 0 leads the empty queue "work", and node 2 leads "results".
class WaitingDeletionTest : public FailoverTest {
protected:
    WaitingDeletionTest() {
        pass(100);
        home.declare_queue(1, "work");
        nodes.client(2).declare_queue(1, "results");
    }
    /// Node 1 serves the queues afterwards, but gets its lease later.
    void begin_handover() {
        nodes.node(0).begin(HandOverShard{entry(0, "work").home, cluster::NodeId(2)});
        pass(50);
    }
    static void delete_publish_and_close(SimClient& program) {
        program.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true, .no_wait = true});
        program.publish(1, "", "results", "done");
        program.send(0, amqp::ConnectionClose{});
    }
    void expect_deletion_before_close(SimClient& program) {
        delete_publish_and_close(program);
        pass(2000);
        program.expect<amqp::ConnectionCloseOk>();
        EXPECT_FALSE(exists());
        expect_result();
    }
    /// The first deletion is refused, and must guard the removals behind it.
    static void retire_and_close(SimClient& program) {
        program.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true, .no_wait = true});
        program.send(1, amqp::QueuePurge{.queue = "results", .no_wait = true});
        program.send(1, amqp::QueueDelete{.queue = "results", .no_wait = true});
        program.publish(1, "", "results", "done");
        program.send(0, amqp::ConnectionClose{});
    }
    void expect_result() {
        nodes.delay_groups(Milliseconds{0});
        pass(1000);
        EXPECT_EQ(rest("results").size(), 1U);
    }
    bool exists() {
        return nodes.node(2).core().topology().find_vhost("/")->find_queue("work") != nullptr;
    }
};

INSTANTIATE_TEST_SUITE_P(Modes, WaitingDeletionTest, remote_modes(), name_of_mode);

TEST_P(WaitingDeletionTest, ACloseAtTheNewLeaderWaitsForItsLease) {
    begin_handover();
    expect_deletion_before_close(client);
}

TEST_P(WaitingDeletionTest, ACloseAtAFollowerWaitsForTheNewLeadersLease) {
    begin_handover();
    expect_deletion_before_close(home);
}

TEST_P(WaitingDeletionTest, ACloseWaitsForADeletionBehindAnotherForwardedMethod) {
    begin_handover();
    home.send(1, amqp::QueueDeclare{.queue = "work", .passive = true, .no_wait = true});
    expect_deletion_before_close(home);
}

TEST_P(WaitingDeletionTest, ACloseWaitsForAnElection) {
    nodes.crash(0);
    nodes.expel(0);
    expect_deletion_before_close(client);
}

TEST_P(WaitingDeletionTest, ACloseAtAReplacedLeaderWaitsForTheNextOne) {
    mute_leader();
    pass(300);
    expect_deletion_before_close(home);
}

TEST_P(WaitingDeletionTest, ACloseWaitsForGuardsAsLongAsTheyAreAnswered) {
    pass(300);
    nodes.stall(0, 1);
    client.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true, .no_wait = true});
    client.send(1, amqp::QueueDelete{.queue = "results", .if_empty = true, .no_wait = true});
    client.send(1, amqp::QueuePurge{.queue = "q", .no_wait = true});
    client.send(0, amqp::ConnectionClose{});
    pass(3000);
    nodes.unstall_all();
    nodes.stall(2, 1);
    pass(3000);
    nodes.unstall_all();
    pass(1000);
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_TRUE(rest().empty());
}

TEST_P(WaitingDeletionTest, ACloseWaitsForACommitAsLongAsTheMethodsBeforeItAreAnswered) {
    client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    ASSERT_TRUE(client.get(1, "q", false));
    nodes.stall(0, 1);
    client.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true, .no_wait = true});
    client.publish(1, "", "results", "done");
    client.ack(1, 1);
    client.send(1, amqp::TxCommit{});
    client.send(0, amqp::ConnectionClose{});
    pass(3000);
    nodes.unstall_all();
    nodes.stall(2, 1);
    pass(3000);
    nodes.unstall_all();
    expect_result();
    EXPECT_EQ(rest(), numbers(1, 2));
}

TEST_P(WaitingDeletionTest, ACloseWaitsForPipelinedCommitsAsLongAsTheyAdvance) {
    client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    for (int job = 0; job < 3; ++job) ASSERT_TRUE(client.get(1, "q", false));
    nodes.stall(2, 1);
    for (std::uint64_t tag = 1; tag <= 3; ++tag) {
        client.publish(1, "", "results", "done");
        client.ack(1, tag);
        client.send(1, amqp::TxCommit{});
    }
    client.send(0, amqp::ConnectionClose{});
    pass(3000);
    nodes.unstall_all();
    nodes.stall(0, 1);
    pass(3000);
    nodes.unstall_all();
    pass(1000);
    for (int job = 0; job < 3; ++job) client.expect<amqp::TxCommitOk>();
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_EQ(rest("results").size(), 3U);
    EXPECT_TRUE(rest().empty());
}

TEST_P(WaitingDeletionTest, ARefusalFailsItsChannelIfTheCloseWaitsForADeclaration) {
    publish_numbers(home, "work", 0, 1);
    pass(100);
    nodes.hold_metadata(0, true);
    home.send(1, amqp::QueueDeclare{.queue = "log", .durable = true, .no_wait = true});
    delete_publish_and_close(home);
    pass(10);
    nodes.hold_metadata(0, false);
    pass(1000);
    EXPECT_EQ(home.expect<amqp::ChannelClose>().reply_code, 406);
    EXPECT_TRUE(rest("results").empty());
}

TEST_P(WaitingDeletionTest, ACloseFailsIfAChannelErrorDropsAPublishMeanwhile) {
    begin_handover();
    client.send(1, amqp::QueueDelete{.queue = "work", .if_empty = true, .no_wait = true});
    client.send(1, amqp::QueueDeclare{.queue = "missing", .passive = true, .no_wait = true});
    client.publish(1, "", "results", "done");
    client.send(0, amqp::ConnectionClose{});
    pass(2000);
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 404);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
}

TEST_P(WaitingDeletionTest, ACloseFailsIfTheBrokerEndsItsConnectionMeanwhile) {
    nodes.crash(0);
    delete_publish_and_close(client);
    pass(10);
    nodes.node(1).begin(CloseConnections{{}, true, "maintenance"});
    pass(2000);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
}

TEST_P(WaitingDeletionTest, ARefusalDropsTheCommandsBehindItAndFailsTheClose) {
    publish_numbers(home, "work", 0, 1);
    pass(300);
    // The close must arrive before the refusal.
    nodes.stall(1, 0);
    delete_publish_and_close(client);
    pass(10);
    nodes.unstall_all();
    pass(300);
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 406);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
    EXPECT_TRUE(rest("results").empty());
}

TEST_P(WaitingDeletionTest, ACloseWaitsForAPurge) {
    nodes.crash(0);
    client.send(1, amqp::QueuePurge{.queue = "q", .no_wait = true});
    client.send(0, amqp::ConnectionClose{});
    pass(2000);
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_TRUE(rest().empty());
}

TEST_P(WaitingDeletionTest, ADeclarationBehindADeletionCreatesTheQueueAgain) {
    nodes.crash(0);
    SimClient& worker = nodes.client(1);
    client.send(1, amqp::QueueDelete{.queue = "work"});
    pass(10);
    worker.send(1, amqp::QueueDeclare{.queue = "work", .durable = true});
    pass(3000);
    client.expect<amqp::QueueDeleteOk>();
    worker.expect<amqp::QueueDeclareOk>();
    EXPECT_TRUE(exists());
}

TEST_P(WaitingDeletionTest, AnOperatorsDeletionWaitsForTheNewLeadersLease) {
    begin_handover();
    EXPECT_TRUE(entry(1, "work").here);
    nodes.node(1).begin(RemoveQueue{"/", "work", true, true});
    pass(50);
    EXPECT_TRUE(exists());
    pass(1000);
    EXPECT_FALSE(exists());
}

}  // namespace
}  // namespace lvt::broker
