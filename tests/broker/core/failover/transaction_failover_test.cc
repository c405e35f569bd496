// Tests that the acks of a transaction in a cluster never take effect without its publishes.
#include "tests/broker/core/failover/failover_fixture.h"
#include "tests/broker/core/support/deduplication_fixture.h"

namespace lvt::broker {
namespace {

class TransactionFailover : public FailoverTest {};

INSTANTIATE_TEST_SUITE_P(Modes, TransactionFailover, remote_modes(), name_of_mode);

TEST_P(TransactionFailover, ATransactionIsCommittedByTheNextLeader) {
    client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    ASSERT_TRUE(client.get(1, "q", false));
    mute_leader();
    client.ack(1, 1);
    publish_numbers(client, "q", 3, 1);
    client.send(1, amqp::TxCommit{});
    EXPECT_TRUE(client.take_all().empty());
    kill_leader();
    client.expect<amqp::TxCommitOk>();
    EXPECT_EQ(rest(), numbers(1, 3));
}

/// Crashes the leader so many steps into a commit of several entries, which turns a job into
/// results. Returns the numbers of jobs and results at the next leader.
std::pair<std::uint32_t, std::uint32_t> interrupt_large_commit(std::size_t steps) {
    SimClusterOptions options;
    options.nodes = 3;
    options.shards = true;
    options.seed = steps + 1;
    options.core.replicate = Replicate::durable;
    SimCluster nodes(options);
    SimClient& worker = nodes.client(0);
    for (const char* const name : {"jobs", "results"}) worker.declare_queue(1, name);
    worker.publish(1, "", "jobs", "job");
    nodes.advance(Milliseconds{300});
    EXPECT_TRUE(worker.get(1, "jobs", false));
    worker.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    for (int count = 0; count < 8; ++count) worker.publish(1, "", "results", Bytes(500'000, 'r'));
    worker.ack(1, 1);
    nodes.run();
    worker.send(1, amqp::TxCommit{});
    nodes.run(steps);
    nodes.crash(0);
    nodes.advance(Milliseconds{2000});
    const auto depth = [&reader = nodes.client(1)](const char* name) {
        return reader.call<amqp::QueueDeclareOk>(1, amqp::QueueDeclare{0, name, true})
            .message_count;
    };
    return {depth("jobs"), depth("results")};
}

TEST(LargeCommit, AppliesWhollyOrNotAtAll) {
    std::set<std::pair<std::uint32_t, std::uint32_t>> outcomes;
    for (std::size_t steps = 0; steps < 40; ++steps) outcomes.insert(interrupt_large_commit(steps));
    EXPECT_EQ(outcomes, (decltype(outcomes){{1, 0}, {0, 8}}));
}

TEST_P(TransactionFailover, ADisconnectDoesNotLetTheAcksOfACommitOutlastItsPublishes) {
    client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    ASSERT_TRUE(client.get(1, "q", false));
    mute_leader();
    client.ack(1, 1);
    publish_numbers(client, "q", 3, 1);
    client.send(1, amqp::TxCommit{});
    nodes.run();
    lose_majority();
    pass(8000);
    client.drop();
    pass(4000);
    regain_majority();
    pass(10'000);
    EXPECT_EQ(rest().size(), 3u);
}

TEST_P(TransactionFailover, ADisconnectRequeuesTheAcksOfACommitThatWaitsForALeader) {
    amqp::QueueDeclare declare;
    declare.queue = "local";
    client.call<amqp::QueueDeclareOk>(1, declare);
    publish_numbers(client, "local", 0, 1);
    client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    amqp::BasicConsume consume;
    consume.queue = "local";
    consume.consumer_tag = "c";
    client.send(1, consume);
    pass(100);
    ASSERT_EQ(client.take_all().size(), 2u);
    client.ack(1, 1);
    client.call<amqp::BasicCancelOk>(1, amqp::BasicCancel{"c", false});
    lose_majority();
    publish_numbers(client, "q", 3, 1);
    client.send(1, amqp::TxCommit{});
    // This consumer gets the slot of the cancelled one.
    client.send(1, consume);
    pass(100);
    client.drop();
    nodes.advance(kLeaderTimeout);
    EXPECT_EQ(nodes.node(1).queue("local").messages_ready, 1u);
    SimClient& next = nodes.client(1);
    const auto got = next.get(1, "local", true);
    ASSERT_TRUE(got);
    EXPECT_TRUE(std::get<amqp::BasicGetOk>(got->method).redelivered);
}

TEST_P(TransactionFailover, ADeposedLeaderRetriesATransaction) {
    declare_work(2);
    home.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    ASSERT_TRUE(home.get(1, "work", false) && home.get(1, "work", false));
    mute_leader();
    home.ack(1, 1);
    home.nack(1, 2, false, false);
    publish_numbers(home, "q", 3, 1);
    home.send(1, amqp::TxCommit{});
    depose_leader();
    home.expect<amqp::TxCommitOk>();
    EXPECT_EQ(rest(), numbers(0, 4));
    EXPECT_TRUE(rest("work").empty());
    EXPECT_EQ(rest("dead"), numbers(1, 1));
}

TEST_P(TransactionFailover, AJobStaysIfTheQueueOfItsResultHasNoRoomForTheId) {
    declare(home, "results", deduplicating());
    pass(300);
    client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    ASSERT_TRUE(client.get(1, "q", false));
    client.ack(1, 1);
    client.publish_with(1, "", "results", with_id("id"), "result");
    nodes.node(0).core().set_pinned_bytes_max(1);
    client.send(1, amqp::TxCommit{});
    pass(1000);
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 406);
    EXPECT_EQ(nodes.node(0).queue("q").messages_ready, 3u);
}

/// Node 0 has the jobs in "q", and node 2 has "results".
class CommitBeforeClose : public FailoverTest {
protected:
    CommitBeforeClose() {
        nodes.client(2).declare_queue(1, "results");
        pass(300);
        client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    }
    /// Sends one transaction for each job, and awaits no commit-ok.
    void finish_jobs(std::uint64_t count) {
        for (std::uint64_t tag = 1; tag <= count; ++tag) ASSERT_TRUE(client.get(1, "q", false));
        nodes.delay_groups(Milliseconds{20});
        for (std::uint64_t tag = 1; tag <= count; ++tag) {
            client.publish(1, "", "results", "done");
            client.ack(1, tag);
            client.send(1, amqp::TxCommit{});
        }
    }
    /// Replaces "results" with a new queue, commits the first job, and exits.
    void finish_job_in_new_queue_and_exit() {
        client.send(1, amqp::QueueDelete{.queue = "results", .no_wait = true});
        client.send(1, amqp::QueueDeclare{.queue = "results", .durable = true, .no_wait = true});
        client.publish(1, "", "results", "done");
        client.ack(1, 1);
        client.send(1, amqp::TxCommit{});
        nodes.run();
        client.drop();
    }
    void expect_depths(std::size_t jobs, std::size_t results) {
        nodes.delay_groups(Milliseconds{0});
        pass(1000);
        EXPECT_EQ(rest().size(), jobs);
        EXPECT_EQ(rest("results").size(), results);
    }
};

INSTANTIATE_TEST_SUITE_P(Modes, CommitBeforeClose, remote_modes(), name_of_mode);

TEST_P(CommitBeforeClose, ACloseWaitsForTheAcksOfAllCommits) {
    finish_jobs(2);
    client.send(0, amqp::ConnectionClose{});
    pass(2000);
    const std::vector<Received> replies = client.take_all();
    ASSERT_FALSE(replies.empty());
    EXPECT_TRUE(std::holds_alternative<amqp::ConnectionCloseOk>(replies.back().method));
    expect_depths(1, 2);
}

TEST_P(CommitBeforeClose, TheCommitOfAClientThatHasExitedAppliesItsAcks) {
    finish_jobs(1);
    nodes.run();
    client.drop();
    pass(200);
    expect_depths(2, 1);
}

TEST_P(CommitBeforeClose, ACloseWaitsWhileTheNodeOfTheResultHangs) {
    nodes.stall(2, 1);
    finish_jobs(1);
    client.send(0, amqp::ConnectionClose{});
    pass(8000);
    nodes.unstall_all();
    expect_depths(2, 1);
    client.expect<amqp::TxCommitOk>();
    client.expect<amqp::ConnectionCloseOk>();
}

TEST_P(CommitBeforeClose, TheCommitOfAClientThatGivesUpItsCloseRunsBehindItsMethods) {
    SimClient& other = nodes.client(1);
    other.declare_queue(1, "jobs");
    publish_numbers(other, "jobs", 0, 1);
    pass(300);
    ASSERT_TRUE(client.get(1, "jobs", false));
    nodes.stall(0, 1);
    nodes.delay_groups(Milliseconds{20});
    client.send(1, amqp::QueueDeclare{.queue = "q", .passive = true, .no_wait = true});
    client.publish(1, "", "results", "done");
    client.ack(1, 1);
    client.send(1, amqp::TxCommit{});
    client.send(0, amqp::ConnectionClose{});
    pass(1500);
    client.drop();
    pass(500);
    nodes.unstall_all();
    expect_depths(3, 1);
    EXPECT_TRUE(rest("jobs").empty());
}

TEST_P(CommitBeforeClose, TheCommandsBehindTheUnfinishedCommitOfAnExitedClientStillRun) {
    nodes.client(1).declare_queue(1, "scratch");
    finish_jobs(1);
    client.send(1, amqp::QueuePurge{.queue = "scratch", .no_wait = true});
    client.publish(1, "", "scratch", "later");
    client.send(1, amqp::TxCommit{});
    nodes.run();
    client.drop();
    pass(200);
    expect_depths(2, 1);
    EXPECT_EQ(rest("scratch"), std::vector<Bytes>{"later"});
}

TEST_P(CommitBeforeClose, TheResultOfAnExitedClientWaitsForItsNewQueue) {
    ASSERT_TRUE(client.get(1, "q", false));
    nodes.stall(1, 2);
    finish_job_in_new_queue_and_exit();
    pass(60);
    nodes.unstall_all();
    expect_depths(2, 1);
}

TEST_P(CommitBeforeClose, TheReplyToACommitDoesNotEndTheWaitForALaterDeclaration) {
    nodes.hold_metadata(1, true);
    client.publish(1, "", "results", "done");
    client.send(1, amqp::TxCommit{});
    client.send(1, amqp::QueueDeclare{.queue = "new", .durable = true, .no_wait = true});
    client.publish(1, "", "new", "seed");
    client.send(1, amqp::TxCommit{});
    client.send(0, amqp::ConnectionClose{});
    pass(100);
    nodes.hold_metadata(1, false);
    pass(2000);
    EXPECT_EQ(rest("new"), std::vector<Bytes>{"seed"});
}

TEST_P(CommitBeforeClose, AGetBeforeAWaitingCloseTakesNoMessage) {
    ASSERT_TRUE(client.get(1, "q", false));
    nodes.delay_groups(Milliseconds{20});
    client.publish(1, "", "results", "done");
    client.ack(1, 1);
    client.send(1, amqp::TxCommit{});
    client.send(1, amqp::BasicGet{.queue = "q", .no_ack = true});
    client.send(0, amqp::ConnectionClose{});
    pass(2000);
    const std::vector<Received> replies = client.take_all();
    ASSERT_FALSE(replies.empty());
    EXPECT_TRUE(std::holds_alternative<amqp::ConnectionCloseOk>(replies.back().method));
    EXPECT_EQ(rest(), numbers(1, 2));
}

TEST_P(CommitBeforeClose, ACloseFailsIfItDropsACommitThatWaitsForALeader) {
    lose_majority();
    pass(100);
    client.publish(1, "", "results", "done");
    client.send(1, amqp::TxCommit{});
    client.send(0, amqp::ConnectionClose{});
    nodes.advance(kLeaderTimeout + Milliseconds{1000});
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 406);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
}

TEST_P(CommitBeforeClose, ACloseWaitsForACommitBeforeAGetThatNeedsAnAck) {
    finish_jobs(1);
    client.send(1, amqp::BasicGet{.queue = "q"});
    client.send(0, amqp::ConnectionClose{});
    pass(2000);
    expect_depths(2, 1);
}

}  // namespace
}  // namespace lvt::broker
