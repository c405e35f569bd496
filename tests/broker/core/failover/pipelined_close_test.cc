// Tests that a close in a cluster overlaps independent changes of definitions, and no others.
#include "tests/broker/core/failover/script_fixture.h"

namespace lvt::broker {
namespace {

class PipelinedCloseTest : public ScriptTest {};

INSTANTIATE_TEST_SUITE_P(Modes, PipelinedCloseTest, remote_modes(), name_of_mode);

TEST_P(PipelinedCloseTest, APurgeDoesNotWaitForTheDeletionsOfOtherQueuesButTheCloseDoes) {
    begin_script();
    delete_all(false);
    purge_and_close();
    nodes.unstall_all();
    pass(100);
    EXPECT_TRUE(is_purged());
    EXPECT_TRUE(client.take_all().empty());
    end_script();
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_FALSE(exists(names.back()));
}

TEST_P(PipelinedCloseTest, APurgeDoesNotWaitForNewDefinitions) {
    begin_script();
    for (const Bytes& name : names) {
        client.send(
            1, amqp::ExchangeDeclare{.exchange = "new" + name, .type = "direct", .no_wait = true});
        client.send(1, declaration_of("new" + name));
        client.send(1, amqp::QueueBind{.queue = name, .exchange = "amq.fanout", .no_wait = true});
    }
    purge_and_close();
    nodes.unstall_all();
    pass(100);
    EXPECT_TRUE(is_purged());
    end_script();
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_TRUE(exists("new" + names.back()));
}

TEST_P(PipelinedCloseTest, APurgeDoesNotWaitForQueuesThatReplaceOthersFarFromTheLimit) {
    limit_queues(1000);
    begin_script();
    for (const Bytes& name : names) {
        client.send(
            1, amqp::ExchangeDeclare{.exchange = "new" + name, .type = "direct", .no_wait = true});
        client.send(1, declaration_of("new" + name));
        client.send(1, amqp::QueueDelete{.queue = name, .no_wait = true});
    }
    purge_and_close();
    nodes.unstall_all();
    pass(100);
    EXPECT_TRUE(is_purged());
    end_script();
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_TRUE(exists("new" + names.back()));
    EXPECT_FALSE(exists(names.back()));
}

TEST_P(PipelinedCloseTest, AScriptThatIsLongerThanThePipelineEnds) {
    begin_script();
    for (const Bytes& key : numbers(0, 600)) {
        client.send(
            1,
            amqp::QueueBind{
                .queue = "jobs", .exchange = "amq.direct", .routing_key = key, .no_wait = true});
    }
    client.publish(1, "amq.direct", "599", "new");
    client.send(0, amqp::ConnectionClose{});
    pass(100);
    end_script();
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_EQ(rest("jobs"), (std::vector<Bytes>{"old", "new"}));
}

TEST_P(PipelinedCloseTest, DeclarationsKeepTheLimitOfQueues) {
    limit_queues(23);
    begin_script();
    for (const char* const name : {"fits", "exceeds"}) client.send(1, declaration_of(name));
    purge_and_close();
    end_script();
    EXPECT_TRUE(exists("fits"));
    EXPECT_FALSE(exists("exceeds"));
}

TEST_P(PipelinedCloseTest, DeclarationsLeaveRoomForThoseOfOtherNodes) {
    limit_queues(22 + 60);
    begin_script();
    for (const Bytes& name : numbers(100, 25)) client.send(1, declaration_of(name));
    purge_and_close();
    nodes.unstall_all();
    pass(100);
    EXPECT_FALSE(is_purged());
    end_script();
    EXPECT_TRUE(exists("124"));
}

TEST_P(PipelinedCloseTest, DeletionsMakeRoomForADeclarationInMemory) {
    nodes.node(1).core().set_pinned_bytes_max(std::uint64_t{128} * 1024);
    SimClient& filler = nodes.client(1);
    for (const Bytes& name : numbers(100, 100)) filler.send(1, declaration_of(name));
    pass(300);
    ASSERT_EQ(filler.expect<amqp::ChannelClose>().reply_code, 406);
    begin_script();
    delete_all(false);
    client.send(1, declaration_of("fits"));
    purge_and_close();
    end_script();
    EXPECT_TRUE(exists("fits"));
}

TEST_P(PipelinedCloseTest, ADeletionMakesRoomForADeclarationAtTheLimit) {
    limit_queues(22);
    begin_script();
    client.send(1, amqp::QueueDelete{.queue = "0", .no_wait = true});
    client.send(1, declaration_of("fits"));
    purge_and_close();
    end_script();
    EXPECT_TRUE(exists("fits"));
}

TEST_P(PipelinedCloseTest, TheCloseFailsIfAPublishMayHaveNeededABindingThatFailed) {
    begin_script();
    client.send(1, amqp::QueueBind{.queue = "0", .exchange = "amq.fanout", .no_wait = true});
    client.publish(1, "amq.fanout", "", "new");
    client.send(0, amqp::ConnectionClose{});
    nodes.client(1).send(1, amqp::QueueDelete{.queue = "0"});
    pass(100);
    nodes.unstall_all();
    pass(100);
    end_script();
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
}

TEST_P(PipelinedCloseTest, AQueueThatAnotherClientDeclaresDifferentlyGetsNoPublish) {
    race(declaration_of("new"), amqp::QueueDeclare{.queue = "new", .exclusive = true}, "");
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 405);
}

TEST_P(PipelinedCloseTest, AnExchangeThatAnotherClientDeclaresDifferentlyGetsNoPublish) {
    race(
        amqp::ExchangeDeclare{.exchange = "x", .type = "fanout", .no_wait = true},
        amqp::ExchangeDeclare{.exchange = "x", .type = "direct"},
        "x");
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 406);
}

TEST_P(PipelinedCloseTest, AQueueThatAnotherClientDeclaresAlikeGetsThePublish) {
    race(declaration_of("new"), declaration_of("new"), "");
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_EQ(rest("new"), std::vector<Bytes>{"job"});
}

TEST_P(PipelinedCloseTest, ADeletionAtAnotherNodeDoesNotOvertakeABinding) {
    home.call<amqp::ExchangeDeclareOk>(
        1, amqp::ExchangeDeclare{.exchange = "x", .type = "fanout", .auto_delete = true});
    bind(home, "q", "x");
    begin_script();
    client.send(1, amqp::QueueBind{.queue = "0", .exchange = "x", .no_wait = true});
    client.send(1, amqp::QueueDelete{.queue = "q", .no_wait = true});
    client.publish(1, "x", "", "new");
    client.send(0, amqp::ConnectionClose{});
    pass(100);
    nodes.unstall_all();
    pass(100);
    end_script();
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_EQ(rest("0"), std::vector<Bytes>{"new"});
}

TEST_P(PipelinedCloseTest, APurgeWaitsForTheDeletionOfAQueueWithDeadLetters) {
    amqp::Table arguments;
    arguments.add_string("x-dead-letter-exchange", "");
    arguments.add_string("x-dead-letter-routing-key", "jobs");
    arguments.add_long("x-message-ttl", 500);
    declare(client, "retry", arguments);
    client.publish(1, "", "retry", "stale");
    begin_script();
    client.send(1, amqp::QueueDelete{.queue = "retry", .no_wait = true});
    purge_and_close();
    nodes.unstall_all();
    pass(1000);
    end_script();
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_TRUE(rest("jobs").empty());
}

TEST_P(PipelinedCloseTest, AChangeThatIsOverdueFailsItsChannel) {
    begin_script();
    delete_all(false);
    purge_and_close();
    nodes.unstall_all();
    pass(6000);
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 406);
}

TEST_P(PipelinedCloseTest, AChangeThatIsOverdueDropsThePurgesAndAcksButNotThePublishesBehindIt) {
    ASSERT_TRUE(client.get(1, "jobs", false));
    begin_script();
    client.send(1, amqp::QueueBind{.queue = "1", .exchange = "amq.fanout", .no_wait = true});
    client.publish(1, "", "0", "result");
    client.send(1, amqp::QueuePurge{.queue = "0", .no_wait = true});
    client.ack(1, 1);
    client.send(0, amqp::ConnectionClose{});
    pass(100);
    nodes.unstall_all();
    pass(6000);
    end_script();
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
    EXPECT_EQ(rest("0"), std::vector<Bytes>{"result"});
    EXPECT_EQ(rest("jobs"), std::vector<Bytes>{"old"});
}

TEST_P(PipelinedCloseTest, TheResultOfAJobIsStoredBehindAnAwaitedChangeThatIsOverdue) {
    nodes.hold_metadata(1, true);
    client.send(1, amqp::QueueBind{.queue = "1", .exchange = "amq.fanout", .no_wait = true});
    client.publish(1, "", "0", "result");
    client.send(1, amqp::TxSelect{});
    client.publish(1, "", "0", "uncommitted");
    nodes.run();
    client.drop();
    pass(6000);
    end_script();
    EXPECT_EQ(rest("0"), std::vector<Bytes>{"result"});
}

TEST_P(PipelinedCloseTest, APublishBehindAnOverdueChangeIsStoredButNotConfirmed) {
    client.call<amqp::ConfirmSelectOk>(1, amqp::ConfirmSelect{});
    nodes.hold_metadata(1, true);
    client.send(1, amqp::QueueBind{.queue = "1", .exchange = "amq.fanout", .no_wait = true});
    client.publish(1, "", "0", "result");
    client.send(0, amqp::ConnectionClose{});
    pass(6000);
    end_script();
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
    EXPECT_EQ(rest("0"), std::vector<Bytes>{"result"});
}

TEST_P(PipelinedCloseTest, AnOperatorDoesNotCutAWaitingCloseShort) {
    begin_script();
    client.publish(1, "", "0", "result");
    purge_and_close();
    nodes.node(1).begin(CloseConnections{{}, true, "maintenance"});
    end_script();
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_EQ(rest("0"), std::vector<Bytes>{"result"});
    EXPECT_TRUE(is_purged());
}

TEST_P(PipelinedCloseTest, AnOperatorLeavesOnlyThePublishesOfAScriptThatHasOnlyChanges) {
    nodes.hold_metadata(1, true);
    client.send(1, declaration_of("new"));
    client.publish(1, "", "new", "result");
    purge_and_close();
    nodes.node(1).begin(CloseConnections{{}, true, "maintenance"});
    end_script();
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
    EXPECT_EQ(rest("new"), std::vector<Bytes>{"result"});
    EXPECT_FALSE(is_purged());
}

TEST_P(PipelinedCloseTest, TheCloseFailsIfItsLastPublishIsRefusedDuringItsWait) {
    begin_script();
    client.publish(1, "missing", "", "result");
    client.send(0, amqp::ConnectionClose{});
    pass(100);
    end_script();
    const std::vector<Received> replies = client.take_all();
    ASSERT_FALSE(replies.empty());
    EXPECT_TRUE(std::holds_alternative<amqp::ConnectionClose>(replies.back().method));
}

TEST_P(PipelinedCloseTest, WithoutAMajorityOnlyTheFirstDeletionIsProposed) {
    nodes.node(1).core().note_voters({cluster::NodeId(2), cluster::NodeId(8), cluster::NodeId(9)});
    begin_script();
    delete_all(false);
    purge_and_close();
    pass(6000);
    end_script();
    EXPECT_FALSE(exists(names[0]));
    EXPECT_TRUE(exists(names[1]));
}

TEST_P(PipelinedCloseTest, AnOutageLeavesOneDeletionInDoubtIfAScriptHasOnlyChanges) {
    nodes.freeze(2);
    delete_all(false);
    purge_and_close();
    ASSERT_FALSE(nodes.node(1).core().topology().find_vhost("/")->find_queue(names[0]));
    nodes.hold_metadata(1, true);
    nodes.wake(2);
    pass(6000);
    end_script();
    EXPECT_FALSE(exists(names[1]));
    EXPECT_TRUE(exists(names[2]));
}

/// The script waits for node 2 while "q" loses its leader.
class CloseWithoutLeaderTest : public ScriptTest {
protected:
    CloseWithoutLeaderTest() {
        nodes.client(2).declare_queue(1, "other");
        pass(300);
    }
    void lose_leader_behind_declaration() {
        nodes.stall(2, 1);
        client.send(1, declaration_of("other"));
        nodes.run();
        nodes.crash(0);
    }
    void elect_leader() {
        pass(100);
        nodes.unstall_all();
        pass(3000);
    }
};

INSTANTIATE_TEST_SUITE_P(Modes, CloseWithoutLeaderTest, remote_modes(), name_of_mode);

TEST_P(CloseWithoutLeaderTest, ThePublishesReachTheNextLeaderBeforeCloseOk) {
    lose_leader_behind_declaration();
    publish_numbers(client, "q", 3, 2);
    client.send(0, amqp::ConnectionClose{});
    pass(100);
    EXPECT_TRUE(client.take_all().empty());
    elect_leader();
    client.expect<amqp::ConnectionCloseOk>();
    EXPECT_EQ(rest(), numbers(0, 5));
}

TEST_P(CloseWithoutLeaderTest, ThePublishOfAnExitedWorkerKeepsItsJobAndDelaysNoPurge) {
    client.publish(1, "", "0", "stale");
    ASSERT_TRUE(client.get(1, "jobs", false));
    lose_leader_behind_declaration();
    publish_numbers(client, "q", 3, 1);
    client.ack(1, 1);
    client.send(1, amqp::QueuePurge{.queue = "0", .no_wait = true});
    nodes.run();
    client.drop();
    pass(100);
    EXPECT_EQ(entry(1, "0").here->order.ready(), 0U);
    elect_leader();
    EXPECT_EQ(rest(), numbers(0, 4));
    EXPECT_EQ(rest("jobs"), std::vector<Bytes>{"old"});
}

TEST_P(CloseWithoutLeaderTest, ASkippedDeletionFailsTheClose) {
    lose_leader_behind_declaration();
    nodes.crash(2);
    client.send(1, amqp::QueueDelete{.queue = "q", .no_wait = true});
    client.send(0, amqp::ConnectionClose{});
    pass(15'000);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
}

}  // namespace
}  // namespace lvt::broker
