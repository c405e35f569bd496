// Tests that a close in a cluster overlaps independent changes of definitions, and no others.
#include "tests/broker/core/failover/failover_fixture.h"

namespace lvt::broker {
namespace {

amqp::QueueDeclare declaration_of(Bytes queue) {
    return {.queue = std::move(queue), .durable = true, .no_wait = true};
}

/// Node 1 leads "jobs", which has one message, and the empty queues "0" to "19".
class PipelinedCloseTest : public FailoverTest {
protected:
    PipelinedCloseTest() {
        for (const Bytes& name : names) client.declare_queue(1, name);
        client.declare_queue(1, "jobs");
        client.publish(1, "", "jobs", "old");
        pass(300);
    }
    /// Defers the next commands behind a forwarded purge, and keeps node 1 from applying changes.
    void begin_script() {
        nodes.stall(0, 1);
        nodes.hold_metadata(1, true);
        client.send(1, amqp::QueuePurge{.queue = "q", .no_wait = true});
    }
    void purge_and_close() {
        client.send(1, amqp::QueuePurge{.queue = "jobs", .no_wait = true});
        client.send(0, amqp::ConnectionClose{});
        pass(100);
    }
    void end_script() {
        nodes.unstall_all();
        nodes.hold_metadata(1, false);
        pass(1000);
    }
    /// Ends the script with a purge and an exit. The job of the next program must survive that purge.
    void expect_purge_at_exit() {
        purge_and_close();
        client.drop();
        pass(100);
        nodes.client(1).publish(1, "", "jobs", "new");
        pass(100);
        end_script();
        EXPECT_EQ(rest("jobs"), std::vector<Bytes>{"new"});
    }
    void delete_all(bool if_empty) {
        for (const Bytes& name : names)
            client.send(1, amqp::QueueDelete{.queue = name, .if_empty = if_empty, .no_wait = true});
    }
    /// Closes behind a declaration and a publish, just after another client has sent its own.
    template <class Declare>
    void race(const Declare& own, const Declare& rival, ByteView exchange) {
        begin_script();
        client.send(1, own);
        client.publish(1, exchange, "new", "job");
        client.send(0, amqp::ConnectionClose{});
        nodes.client(1).send(1, rival);
        pass(100);
        nodes.unstall_all();
        pass(100);
        end_script();
    }
    /// Begins a script with a declaration that node 0 will send back, because node 1 has yet to
    /// learn that its queue is deleted.
    void begin_with_stale_declaration() {
        home.declare_queue(1, "gone");
        nodes.stall(0, 1);
        nodes.hold_metadata(1, true);
        nodes.client(0).send(1, amqp::QueueDelete{.queue = "gone"});
        pass(100);
        client.send(1, declaration_of("gone"));
    }
    /// The change keeps the close waiting until the first answer of node 0 has arrived.
    void exit_behind_change() {
        client.send(1, amqp::ExchangeDeclare{.exchange = "x", .type = "direct", .no_wait = true});
        nodes.run();
        client.drop();
        pass(100);
    }
    void limit_queues(std::int64_t most) {
        nodes.node(1).begin(ChangeDefinitions{
            {PutLimits{false, "/", amqp::Table().add_long("max-queues", most)}}, {}});
        pass(100);
    }
    bool is_purged() { return entry(1, "jobs").here->order.ready() == 0; }
    bool exists(ByteView queue) {
        return nodes.node(2).core().topology().find_vhost("/")->find_queue(queue) != nullptr;
    }

    const std::vector<Bytes> names = numbers(0, 20);
};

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

TEST_P(PipelinedCloseTest, AClientThatGivesUpItsCloseDoesNotPurgeTheJobsOfTheNextProgram) {
    begin_script();
    delete_all(true);
    expect_purge_at_exit();
    EXPECT_FALSE(exists(names.back()));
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

TEST_P(PipelinedCloseTest, ThePurgeOfAClientThatHasGoneDoesNotWaitForTheRemovalOfRoutes) {
    client.call<amqp::ExchangeDeclareOk>(
        1, amqp::ExchangeDeclare{.exchange = "x", .type = "fanout"});
    begin_script();
    client.send(1, amqp::ExchangeDelete{.exchange = "x", .no_wait = true});
    expect_purge_at_exit();
}

TEST_P(PipelinedCloseTest, ThePurgeOfAClientThatHasGoneDoesNotWaitBehindUnrelatedBindings) {
    begin_script();
    for (const Bytes& name : names) {
        client.send(
            1,
            amqp::QueueBind{
                .queue = "jobs", .exchange = "amq.direct", .routing_key = name, .no_wait = true});
        client.send(1, amqp::QueueDelete{.queue = name, .no_wait = true});
    }
    expect_purge_at_exit();
    EXPECT_FALSE(exists(names.back()));
}

TEST_P(PipelinedCloseTest, ThePurgeOfAClientThatHasGoneDoesNotWaitBehindUnrelatedPublishes) {
    begin_script();
    for (const Bytes& name : names) {
        client.send(1, amqp::QueueDelete{.queue = name, .no_wait = true});
        client.publish(1, "", "jobs", "stale");
        client.publish(1, "amq.topic", name, "deleted");
    }
    expect_purge_at_exit();
}

TEST_P(PipelinedCloseTest, ThePurgeOfAClientThatHasGoneDoesNotWaitBehindResetsOfOtherQueues) {
    begin_script();
    for (const Bytes& name : names) {
        client.send(1, amqp::QueueDelete{.queue = name, .no_wait = true});
        client.send(1, declaration_of(name));
        client.publish(1, "", name, "seed");
    }
    client.send(1, amqp::QueueDeclare{.queue = "lock", .exclusive = true, .no_wait = true});
    expect_purge_at_exit();
    EXPECT_FALSE(exists("lock"));
}

TEST_P(PipelinedCloseTest, ThePurgeOfAClientThatHasGoneDoesNotWaitBehindManyChangesWithinALimit) {
    limit_queues(25);
    begin_script();
    for (const Bytes& key : numbers(0, 300)) {
        client.send(
            1,
            amqp::QueueBind{
                .queue = "jobs", .exchange = "amq.direct", .routing_key = key, .no_wait = true});
    }
    for (const Bytes& name : names)
        client.send(1, amqp::ExchangeDeclare{.exchange = name, .type = "direct", .no_wait = true});
    for (const char* const name : {"a", "b", "c", "0"}) client.send(1, declaration_of(name));
    expect_purge_at_exit();
    EXPECT_TRUE(exists("c"));
}

TEST_P(PipelinedCloseTest, AClientThatHasGoneDoesNotDelayItsPublishOrItsEndForOtherChanges) {
    client.call<amqp::QueueDeclareOk>(1, amqp::QueueDeclare{.queue = "lock", .exclusive = true});
    client.consume(1, "1", false);
    begin_script();
    client.send(1, amqp::QueueDelete{.queue = "0", .no_wait = true});
    client.send(1, amqp::QueueBind{.queue = "2", .exchange = "amq.fanout", .no_wait = true});
    client.publish(1, "", "jobs", "script");
    exit_behind_change();
    EXPECT_TRUE(entry(1, "1").here->consumers.empty());
    EXPECT_TRUE(entry(1, "lock").going);
    nodes.client(1).publish(1, "", "jobs", "next");
    end_script();
    EXPECT_EQ(rest("jobs"), (std::vector<Bytes>{"old", "script", "next"}));
}

TEST_P(PipelinedCloseTest, TheConsumersOfAClientThatGivesUpItsCloseEndBeforeItsChanges) {
    client.consume(1, "1", false);
    begin_script();
    client.send(1, amqp::QueueDelete{.queue = "0", .no_wait = true});
    client.send(0, amqp::ConnectionClose{});
    pass(100);
    nodes.unstall_all();
    pass(100);
    ASSERT_FALSE(entry(1, "1").here->consumers.empty());
    client.drop();
    pass(100);
    EXPECT_TRUE(entry(1, "1").here->consumers.empty());
    end_script();
    EXPECT_FALSE(exists("0"));
}

TEST_P(PipelinedCloseTest, AClientThatHasGoneKeepsTheLimitOfQueues) {
    limit_queues(23);
    begin_script();
    for (const char* const name : {"fits", "exceeds"}) client.send(1, declaration_of(name));
    purge_and_close();
    client.drop();
    pass(100);
    end_script();
    EXPECT_TRUE(exists("fits"));
    EXPECT_FALSE(exists("exceeds"));
}

TEST_P(PipelinedCloseTest, AnAutoDeleteQueueDoesNotOutlastAClientThatHasGone) {
    for (SimClient* const declarer : {&client, &home}) {
        const Bytes name = declarer == &client ? "here" : "elsewhere";
        declarer->call<amqp::QueueDeclareOk>(
            1, amqp::QueueDeclare{.queue = name, .auto_delete = true});
    }
    const auto exit_behind_binding = [](SimClient& worker, const Bytes& name) {
        worker.send(1, amqp::QueuePurge{.queue = "q", .no_wait = true});
        worker.send(1, declaration_of("new" + name));
        worker.send(
            1, amqp::QueueBind{.queue = "new" + name, .exchange = "amq.fanout", .no_wait = true});
    };
    SimClient& other = nodes.client(1);
    client.consume(1, "here", false);
    other.consume(1, "elsewhere", false);
    nodes.stall(0, 1);
    nodes.hold_metadata(1, true);
    exit_behind_binding(client, "here");
    exit_behind_binding(other, "elsewhere");
    nodes.run();
    client.drop();
    other.drop();
    pass(100);
    EXPECT_TRUE(entry(1, "here").going);
    EXPECT_FALSE(exists("elsewhere"));
    end_script();
}

TEST_P(PipelinedCloseTest, AnExclusiveQueueDoesNotOutlastAClientThatHasGone) {
    client.call<amqp::QueueDeclareOk>(1, amqp::QueueDeclare{.queue = "lock", .exclusive = true});
    begin_script();
    client.send(1, declaration_of("new"));
    client.send(1, amqp::QueueBind{.queue = "new", .exchange = "amq.fanout", .no_wait = true});
    exit_behind_change();
    EXPECT_TRUE(entry(1, "lock").going);
    end_script();
}

TEST_P(PipelinedCloseTest, AWorkerThatHasGoneStoresTheResultOfTheJobThatItAcknowledges) {
    client.call<amqp::QueueDeclareOk>(1, amqp::QueueDeclare{.queue = "lock", .exclusive = true});
    ASSERT_TRUE(client.get(1, "jobs", false));
    begin_script();
    client.send(1, declaration_of("results"));
    client.publish(1, "", "results", "result");
    client.send(1, amqp::BasicAck{.delivery_tag = 1});
    exit_behind_change();
    end_script();
    EXPECT_EQ(rest("results"), std::vector<Bytes>{"result"});
    EXPECT_TRUE(rest("jobs").empty());
}

TEST_P(PipelinedCloseTest, ARepeatedDeclarationOfAClientThatHasGoneDoesNotDelayTheNextCommand) {
    begin_script();
    for (const char* const name : {"new", "new"}) client.send(1, declaration_of(name));
    client.publish(1, "", "0", "script");
    exit_behind_change();
    EXPECT_EQ(entry(1, "0").here->order.ready(), 1U);
    end_script();
}

TEST_P(PipelinedCloseTest, ARepeatedDeclarationCountsOnceAgainstTheLimit) {
    limit_queues(23);
    begin_script();
    for (const char* const name : {"new", "new", "new"}) client.send(1, declaration_of(name));
    expect_purge_at_exit();
    EXPECT_TRUE(exists("new"));
}

TEST_P(PipelinedCloseTest, APendingDeletionMakesRoomForTheDeclarationOfAClientThatHasGone) {
    limit_queues(23);
    begin_script();
    client.send(1, amqp::QueueDelete{.queue = "0", .no_wait = true});
    for (const char* const name : {"a", "b"}) client.send(1, declaration_of(name));
    expect_purge_at_exit();
    EXPECT_TRUE(exists("b"));
}

TEST_P(PipelinedCloseTest, AClientThatHasGoneCanReplaceAQueueAtTheLimit) {
    limit_queues(22);
    begin_script();
    client.send(1, amqp::QueueDelete{.queue = "0", .no_wait = true});
    client.send(1, declaration_of("fits"));
    exit_behind_change();
    end_script();
    EXPECT_TRUE(exists("fits"));
}

TEST_P(PipelinedCloseTest, WithoutAMajorityAClientThatHasGonePurgesAtOnceAndDeletesNothing) {
    nodes.node(1).core().note_voters({cluster::NodeId(2), cluster::NodeId(8), cluster::NodeId(9)});
    begin_script();
    client.send(1, declaration_of("new"));
    delete_all(false);
    client.send(1, amqp::QueuePurge{.queue = "jobs", .no_wait = true});
    exit_behind_change();
    EXPECT_TRUE(is_purged());
    end_script();
    EXPECT_TRUE(exists("new"));
    EXPECT_TRUE(exists(names.front()));
}

TEST_P(PipelinedCloseTest, AClientThatHasGoneCanBindAgainBehindItsUnbind) {
    bind(client, "0", "amq.fanout");
    begin_script();
    client.send(1, amqp::QueueUnbind{.queue = "0", .exchange = "amq.fanout"});
    client.send(1, amqp::QueueBind{.queue = "0", .exchange = "amq.fanout", .no_wait = true});
    exit_behind_change();
    end_script();
    nodes.client(1).publish(1, "amq.fanout", "", "new");
    pass(100);
    EXPECT_EQ(rest("0"), std::vector<Bytes>{"new"});
}

TEST_P(PipelinedCloseTest, AScriptThatWaitsForALeaderRunsInOrderAfterItsClientHasGone) {
    nodes.hold_metadata(1, true);
    client.send(1, declaration_of("first"));
    client.publish(1, "", "q", "waits");
    client.send(1, declaration_of("new"));
    client.publish(1, "", "new", "job");
    client.send(1, amqp::QueuePurge{.queue = "jobs", .no_wait = true});
    nodes.run();
    client.drop();
    lose_majority();
    pass(50);
    nodes.hold_metadata(1, false);
    pass(50);
    regain_majority();
    EXPECT_TRUE(is_purged());
    ASSERT_TRUE(exists("new"));
    EXPECT_EQ(rest("new"), std::vector<Bytes>{"job"});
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

TEST_P(PipelinedCloseTest, TheAnswerToAnEarlierMethodDoesNotRepeatAConsumer) {
    home.declare_queue(1, "other");
    begin_with_stale_declaration();
    // The consumer waits at node 0 behind the deletion.
    nodes.hold_metadata(0, true);
    client.send(1, amqp::QueueDelete{.queue = "other", .no_wait = true});
    client.send(1, amqp::BasicConsume{.queue = "q", .no_wait = true});
    exit_behind_change();
    end_script();
    pass(2000);
    nodes.hold_metadata(0, false);
    pass(1000);
    EXPECT_EQ(rest(), numbers(0, 3));
}

TEST_P(PipelinedCloseTest, TheAnswerToAnEarlierMethodDoesNotRepeatAPurge) {
    begin_with_stale_declaration();
    client.send(1, amqp::QueuePurge{.queue = "q", .no_wait = true});
    exit_behind_change();
    home.publish(1, "", "q", "new");
    pass(100);
    end_script();
    EXPECT_EQ(rest(), std::vector<Bytes>{"new"});
}

TEST_P(PipelinedCloseTest, AChangeThatIsOverdueFailsItsChannel) {
    begin_script();
    delete_all(false);
    purge_and_close();
    nodes.unstall_all();
    pass(6000);
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 406);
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

}  // namespace
}  // namespace lvt::broker
