#include "tests/broker/sqs/sqs_cluster.h"

namespace lvt::sqs {
namespace {

using namespace std::chrono_literals;
namespace json = boost::json;

class RouterTest : public testing::Test {
protected:
    explicit RouterTest(const SqsCluster::Options& options = {}) : cluster_(options) {
        cluster_.create("q");
        cluster_.create("q.fifo");
    }

    static json::object sending(
        const std::string& queue, const std::string& body, const char* group) {
        json::object out{{"QueueUrl", queue}, {"MessageBody", body}, {"MessageGroupId", group}};
        if (is_fifo(queue)) out["MessageDeduplicationId"] = body.substr(0, 8);
        return out;
    }
    json::object send(
        std::size_t node, const char* queue, const std::string& body, const char* group = "g") {
        return cluster_.call(node, "SendMessage", sending(queue, body, group));
    }
    json::array receive(std::size_t node, const char* queue, int most = 1) {
        return SqsCluster::messages(cluster_.call(
            node, "ReceiveMessage", {{"QueueUrl", queue}, {"MaxNumberOfMessages", most}}));
    }
    void remove(std::size_t node, const char* queue, const json::value& message) {
        cluster_.call(
            node,
            "DeleteMessage",
            {{"QueueUrl", queue}, {"ReceiptHandle", message.at("ReceiptHandle")}});
    }
    static std::string bodies(const json::array& messages) {
        std::string out;
        for (const auto& one : messages) out += one.at("Body").as_string().subview(0, 8);
        return out;
    }

    SqsCluster cluster_;
};

TEST_F(RouterTest, HandlesLocksAndCountsAreTheSameAtAllNodes) {
    send(1, "q.fifo", "a");
    send(2, "q.fifo", "b");
    const json::array first = receive(1, "q.fifo");
    ASSERT_EQ(bodies(first), "a");
    for (std::size_t node = 0; node < SqsCluster::kNodes; ++node) {
        EXPECT_EQ(bodies(receive(node, "q.fifo")), "");
        EXPECT_EQ(cluster_.counts(node, "q.fifo"), "1 1 0");
    }
    remove(2, "q.fifo", first[0]);
    remove(0, "q.fifo", first[0]);
    EXPECT_EQ(bodies(receive(0, "q.fifo")), "b");
}

TEST_F(RouterTest, HandlesLocksAndIdsSurviveAFailover) {
    const json::object sent = send(1, "q.fifo", "a");
    send(1, "q.fifo", "b");
    const json::array first = receive(2, "q.fifo");
    ASSERT_EQ(bodies(first), "a");
    cluster_.crash(0);
    EXPECT_EQ(send(2, "q.fifo", "a"), sent);
    EXPECT_EQ(bodies(receive(1, "q.fifo")), "");
    remove(1, "q.fifo", first[0]);
    EXPECT_EQ(bodies(receive(2, "q.fifo", 10)), "b");
}

TEST_F(RouterTest, ADeleteIsCommittedBeforeItsAnswer) {
    send(0, "q", "a");
    remove(0, "q", receive(0, "q").at(0));
    cluster_.crash(0);
    EXPECT_EQ(cluster_.counts(1, "q"), "0 0 0");
}

TEST_F(RouterTest, APurgeForgetsIdsAtTheNextLeaderToo) {
    send(1, "q.fifo", "a");
    cluster_.call(2, "PurgeQueue", {{"QueueUrl", "q.fifo"}});
    cluster_.crash(0);
    send(1, "q.fifo", "a");
    EXPECT_EQ(cluster_.counts(2, "q.fifo"), "1 0 0");
}

TEST_F(RouterTest, LongPollsMoveToTheNextLeader) {
    const auto poll = [this](std::size_t node, const char* queue) {
        return cluster_.put(node, "ReceiveMessage", {{"QueueUrl", queue}, {"WaitTimeSeconds", 20}});
    };
    const auto at_leader = poll(0, "q");
    const auto at_follower = poll(1, "q.fifo");
    cluster_.advance(6s);
    cluster_.cut_off(0);
    cluster_.advance(2s);
    cluster_.heal();
    send(2, "q", "a");
    send(2, "q.fifo", "b");
    EXPECT_EQ(bodies(SqsCluster::messages(cluster_.await(at_leader))), "a");
    EXPECT_EQ(bodies(SqsCluster::messages(cluster_.await(at_follower))), "b");
}

TEST_F(RouterTest, AClientThatHasHungUpReceivesNothing) {
    for (const Milliseconds before_send : {0ms, 300ms}) {
        const auto gone = std::make_shared<bool>(false);
        const auto poll =
            cluster_.put(1, "ReceiveMessage", {{"QueueUrl", "q"}, {"WaitTimeSeconds", 20}}, [gone] {
                return *gone;
            });
        cluster_.advance(50ms);
        *gone = true;
        cluster_.advance(before_send);
        send(2, "q", "a");
        EXPECT_TRUE(SqsCluster::messages(cluster_.await(poll)).empty());
        cluster_.advance(50ms);
        ASSERT_EQ(cluster_.counts(2, "q"), "1 0 0");
        remove(2, "q", receive(2, "q").at(0));
    }
}

TEST_F(RouterTest, ALeaderThatIsCutOffAnswersNoDelete) {
    send(0, "q", "a");
    cluster_.cut_off(0);
    const json::array got = receive(1, "q");
    ASSERT_EQ(bodies(got), "a");
    const ParsedAnswer answer = cluster_.await(cluster_.put(
        0, "DeleteMessage", {{"QueueUrl", "q"}, {"ReceiptHandle", got[0].at("ReceiptHandle")}}));
    ASSERT_TRUE(answer.has_error());
    EXPECT_EQ(answer.error().code, ErrorCode::service_unavailable);
}

TEST_F(RouterTest, AMoveTaskIsSeenAndCancelledFromAnyNode) {
    constexpr const char* dead = "arn:aws:sqs:us-east-1:000000000000:q";
    const json::object redrive{{"deadLetterTargetArn", dead}, {"maxReceiveCount", 1}};
    cluster_.create("work", {{"RedrivePolicy", json::serialize(redrive)}});
    for (const char* const body : {"a", "b", "c"}) send(0, "q", body);
    const json::object started = cluster_.call(
        1,
        "StartMessageMoveTask",
        {{"SourceArn", dead},
         {"DestinationArn", "arn:aws:sqs:us-east-1:000000000000:work"},
         {"MaxNumberOfMessagesPerSecond", 1}});
    cluster_.advance(500ms);
    cluster_.call(2, "CancelMessageMoveTask", {{"TaskHandle", started.at("TaskHandle")}});
    cluster_.advance(1s);
    const json::object listed = cluster_.call(2, "ListMessageMoveTasks", {{"SourceArn", dead}});
    EXPECT_EQ(listed.at("Results").at(0).at("Status"), "CANCELLED");
    EXPECT_EQ(cluster_.counts(1, "work"), "1 0 0");
}

TEST_F(RouterTest, ARedriveFillsItsDestinationExactlyThroughAFailover) {
    constexpr const char* dead = "arn:aws:sqs:us-east-1:000000000000:dead";
    broker::SimCluster& nodes = cluster_.nodes();
    cluster_.call(1, "CreateQueue", {{"QueueName", "dead"}});
    const json::object redrive{{"deadLetterTargetArn", dead}, {"maxReceiveCount", 1}};
    cluster_.create("work", {{"RedrivePolicy", json::serialize(redrive)}});
    nodes.node(0).begin(
        broker::ChangeDefinitions{
            {broker::PutPolicy{
                "/", "p", false, "^q$", "all", 0, amqp::Table().add_long("max-length", 3)}},
            {}});
    for (const char* const body : {"a", "b", "c", "d", "e"}) send(1, "dead", body);
    nodes.stall(1, 0);
    cluster_.call(
        1,
        "StartMessageMoveTask",
        {{"SourceArn", dead}, {"DestinationArn", "arn:aws:sqs:us-east-1:000000000000:q"}});
    cluster_.advance(100ms);
    cluster_.crash(0);
    cluster_.advance(3s);
    EXPECT_EQ(cluster_.counts(1, "q"), "3 0 0");
    EXPECT_EQ(cluster_.counts(1, "dead"), "2 0 0");
}

TEST_F(RouterTest, ARedriveCountsWhatItsDestinationHasInFlightOrPrepared) {
    cluster_.nodes().node(0).begin(
        broker::ChangeDefinitions{
            {broker::PutPolicy{
                "/", "p", false, "^q", "all", 0, amqp::Table().add_long("max-length", 3)}},
            {}});
    const std::string arn = "arn:aws:sqs:us-east-1:000000000000:";
    for (const std::string ending : {"", ".fifo"}) {
        const std::string queue = "q" + ending;
        const std::string dead = "dead" + ending;
        cluster_.create(dead);
        const json::object redrive{{"deadLetterTargetArn", arn + dead}, {"maxReceiveCount", 1}};
        cluster_.create("work" + ending, {{"RedrivePolicy", json::serialize(redrive)}});
        send(1, queue.c_str(), "first");
        ASSERT_EQ(bodies(receive(1, queue.c_str())), "first");
        for (const char* const body : {"a", "b", "c", "d", "e"}) send(1, dead.c_str(), body);
        cluster_.call(
            1,
            "StartMessageMoveTask",
            {{"SourceArn", arn + dead}, {"DestinationArn", arn + queue}});
        cluster_.advance(3s);
        EXPECT_EQ(cluster_.counts(1, queue), "2 1 0") << queue;
        EXPECT_EQ(cluster_.counts(1, dead), "3 0 0") << queue;
    }
}

TEST_F(RouterTest, ASendFailsIfItsQueueIsDeletedBeforeTheMessageArrives) {
    cluster_.nodes().stall(1, 0);
    const SqsCluster::Pending sent = cluster_.put(1, "SendMessage", sending("q", "a", "g"));
    cluster_.advance(100ms);
    cluster_.call(0, "DeleteQueue", {{"QueueUrl", "q"}});
    cluster_.advance(100ms);
    cluster_.nodes().unstall_all();
    EXPECT_FALSE(cluster_.await(sent).has_value());
}

TEST_F(RouterTest, ARedriveKeepsAMessageWhoseDestinationHasJustBeenDeleted) {
    constexpr const char* dead = "arn:aws:sqs:us-east-1:000000000000:dead";
    broker::SimCluster& nodes = cluster_.nodes();
    cluster_.call(1, "CreateQueue", {{"QueueName", "dead"}});
    const json::object redrive{{"deadLetterTargetArn", dead}, {"maxReceiveCount", 1}};
    cluster_.create("work", {{"RedrivePolicy", json::serialize(redrive)}});
    send(1, "dead", "a");
    nodes.stall(1, 0);
    cluster_.call(
        1,
        "StartMessageMoveTask",
        {{"SourceArn", dead}, {"DestinationArn", "arn:aws:sqs:us-east-1:000000000000:q"}});
    cluster_.advance(100ms);
    cluster_.call(0, "DeleteQueue", {{"QueueUrl", "q"}});
    nodes.unstall_all();
    cluster_.advance(1s);
    EXPECT_EQ(cluster_.counts(1, "dead"), "1 0 0");
}

TEST_F(RouterTest, ARedriveKeepsAMessageWhoseDestinationIsDeletedWhileItWaits) {
    constexpr const char* dead = "arn:aws:sqs:us-east-1:000000000000:dead";
    cluster_.call(1, "CreateQueue", {{"QueueName", "dead"}});
    const json::object redrive{{"deadLetterTargetArn", dead}, {"maxReceiveCount", 1}};
    cluster_.create("work", {{"RedrivePolicy", json::serialize(redrive)}});
    send(1, "dead", "a");
    cluster_.nodes().cut(1, 0);
    cluster_.call(
        1,
        "StartMessageMoveTask",
        {{"SourceArn", dead}, {"DestinationArn", "arn:aws:sqs:us-east-1:000000000000:q"}});
    cluster_.advance(100ms);
    ASSERT_EQ(cluster_.counts(1, "dead"), "0 1 0");
    cluster_.call(0, "DeleteQueue", {{"QueueUrl", "q"}});
    cluster_.nodes().join(1, 0);
    cluster_.advance(1s);
    EXPECT_EQ(cluster_.counts(1, "dead"), "1 0 0");
}

class RouterLimitTest : public RouterTest {
protected:
    RouterLimitTest() : RouterTest({.forwarded_bytes_max = 1500}) {}
};

TEST_F(RouterLimitTest, SendsThatWaitForTheLeaderAreBounded) {
    const json::object fields = sending("q", std::string(1000, 'x'), "g");
    const auto first = cluster_.put(1, "SendMessage", fields);
    const ParsedAnswer second = cluster_.await(cluster_.put(1, "SendMessage", fields));
    ASSERT_TRUE(second.has_error());
    EXPECT_EQ(second.error().code, ErrorCode::service_unavailable);
    EXPECT_TRUE(cluster_.await(first).has_value());
    cluster_.call(1, "SendMessage", fields);
}

/// The parameter is the size of the journal. With a small one the backlog is cold, and with a large
/// one it is in pages.
class BacklogTest : public RouterTest, public testing::WithParamInterface<std::uint64_t> {
protected:
    BacklogTest() : RouterTest({.resident_bytes_max = 200'000, .journal_bytes_max = GetParam()}) {}

    static std::string large(int number) {
        return fmt::format("{:08}", number) + std::string(100'000, 'x');
    }
};

TEST_P(BacklogTest, FifoGroupsBehindABacklogAreServedInOrder) {
    constexpr int backlog = 90;
    for (int i = 0; i < backlog; ++i) {
        send(0, "q.fifo", large(i), "slow");
        if (i == 70 || i == 80) send(0, "q.fifo", i == 70 ? "a" : "b", "quick");
    }
    cluster_.advance(500ms);
    const json::array first = receive(1, "q.fifo");
    for (const char* const body : {"a", "b"}) {
        const json::array got = receive(1, "q.fifo");
        ASSERT_EQ(bodies(got), body);
        EXPECT_EQ(bodies(receive(2, "q.fifo")), "");
        remove(2, "q.fifo", got[0]);
    }
    const auto poll =
        cluster_.put(1, "ReceiveMessage", {{"QueueUrl", "q.fifo"}, {"WaitTimeSeconds", 20}});
    cluster_.advance(200ms);
    send(2, "q.fifo", "c", "quick");
    const json::array late = SqsCluster::messages(cluster_.await(poll));
    ASSERT_EQ(bodies(late), "c");
    remove(0, "q.fifo", late[0]);
    remove(0, "q.fifo", first.at(0));
    for (int i = 1; i < backlog; ++i) {
        const json::array got = receive(0, "q.fifo");
        ASSERT_EQ(bodies(got), large(i).substr(0, 8));
        remove(0, "q.fifo", got[0]);
    }
    EXPECT_EQ(cluster_.counts(0, "q.fifo"), "0 0 0");
}

TEST_P(BacklogTest, AQuietGroupOvertakesANoisyOneAndReturnsToItsPlace) {
    constexpr int backlog = 120;
    for (int i = 0; i < backlog; ++i) {
        send(0, "q", large(i).substr(0, 20'000), "noisy");
        if (i == 100) send(0, "q", "quiet", "quiet");
    }
    cluster_.advance(500ms);
    int noisy = 0;
    json::array got;
    for (got = receive(1, "q"); bodies(got) != "quiet"; got = receive(1, "q"))
        ASSERT_LT(++noisy, 60);
    EXPECT_GE(noisy, 30);
    cluster_.advance(31s);
    ASSERT_EQ(cluster_.counts(0, "q"), "121 0 0");
    for (int i = 0; i <= backlog; ++i) {
        got = receive(0, "q");
        ASSERT_EQ(bodies(got), i == 101 ? "quiet" : large(i - (i > 101 ? 1 : 0)).substr(0, 8));
        remove(0, "q", got[0]);
    }
    EXPECT_EQ(cluster_.counts(0, "q"), "0 0 0");
}

INSTANTIATE_TEST_SUITE_P(Journals, BacklogTest, testing::Values(0, 300'000));

}  // namespace
}  // namespace lvt::sqs
