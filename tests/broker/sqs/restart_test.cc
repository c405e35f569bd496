// What clients have in hand, over the end of the process.
#include "broker/core/topology/virtual_host.h"
#include "tests/broker/core/support/stored_damage.h"
#include "tests/broker/sqs/endpoint_fixture.h"

namespace lvt::sqs {
namespace {

using namespace std::chrono_literals;

class RestartTest : public EndpointTest {
protected:
    RestartTest() : EndpointTest(Options{.durable = true}) {}
    explicit RestartTest(Options options) : EndpointTest(options) {}

    static boost::json::object handle(const char* queue, const boost::json::value& message) {
        return {{"QueueUrl", queue}, {"ReceiptHandle", message.at("ReceiptHandle")}};
    }
    void change(const char* queue, const boost::json::value& message, int seconds) {
        boost::json::object fields = handle(queue, message);
        fields["VisibilityTimeout"] = seconds;
        call("ChangeMessageVisibility", fields);
    }
    static std::string receives(const boost::json::array& messages) {
        std::string out;
        for (const auto& one : messages) out += system(one, "ApproximateReceiveCount");
        return out;
    }
};

TEST_F(RestartTest, ADeduplicatedSendWithoutDiskSpaceFailsAndCanBeRepeated) {
    create("q.fifo", {{"FifoQueue", "true"}, {"ContentBasedDeduplication", "true"}});
    const boost::json::object fields{
        {"QueueUrl", "q.fifo"}, {"MessageBody", "a"}, {"MessageGroupId", "g"}};
    core_->renew_disk_credit(0);
    EXPECT_EQ(error("SendMessage", fields), ErrorCode::service_unavailable);
    core_->renew_disk_credit(1'000'000);
    call("SendMessage", fields);
    restart();
    EXPECT_EQ(bodies("q.fifo"), "a");
}

TEST_F(RestartTest, AStopKeepsTheVisibilityTimeoutOfAQueueWithDelayedRetries) {
    amqp::Table retry;
    retry.add_string("delayed-retry-type", "failed").add_long("delayed-retry-min", 1000);
    define({broker::PutPolicy{"/", "p", false, "q", "all", 0, retry}});
    create("q");
    send("q", "a");
    const auto got = receive("q");
    restart();
    advance(10s);
    EXPECT_EQ(counts("q"), "0 1 0");
    remove("q", got.at(0));
    EXPECT_EQ(counts("q"), "0 0 0");
}

TEST_F(RestartTest, AStopDoesNotEndTheLastReceiveThatADeliveryLimitAllows) {
    declare(
        "q", amqp::Table().add_string("x-queue-type", "quorum").add_long("x-delivery-limit", 1));
    send("q", "a");
    change("q", receive("q").at(0), 0);
    const auto got = receive("q");
    for (int i = 0; i < 6; ++i) {
        restart();
        change("q", got.at(0), 30);
    }
    EXPECT_EQ(counts("q"), "0 1 0");
}

TEST_F(RestartTest, FailedRedrivesDoNotUseUpTheDeliveryLimitOfAFifoQueue) {
    declare(
        "dead.fifo",
        amqp::Table().add_string("x-queue-type", "quorum").add_long("x-delivery-limit", 1));
    create("q.fifo", {{"FifoQueue", "true"}, {"RedrivePolicy", redrive_to("dead.fifo", 1)}});
    // This message has no source to which a redrive could take it.
    send("dead.fifo", "a", {{"MessageGroupId", "g"}, {"MessageDeduplicationId", "a"}});
    for (int i = 0; i < 3; ++i) {
        call("StartMessageMoveTask", {{"SourceArn", "arn:aws:sqs:r:1:dead.fifo"}});
        advance(1s);
    }
    restart();
    EXPECT_EQ(receives(receive("dead.fifo")), "1");
}

TEST_F(RestartTest, ALateHandleDeletesOrHidesAMessageThatWaitsForItsRetry) {
    declare(
        "q",
        amqp::Table()
            .add_string("x-delayed-retry-type", "all")
            .add_long("x-delayed-retry-min", 5000));
    for (const char* const body : {"a", "b"}) send("q", body);
    const auto got = receive("q");
    for (const auto step : {30s, 1s}) advance(step);
    ASSERT_EQ(counts("q"), "0 2 0");
    remove("q", got.at(0));
    change("q", got.at(1), 60);
    advance(10s);
    EXPECT_EQ(bodies("q"), "");
    restart();
    EXPECT_EQ(counts("q"), "0 1 0");
}

TEST_F(RestartTest, APurgeFailsAtOnceIfDamageHidesTheMessagesInFlight) {
    create("q");
    for (const char* const body : {"a", "b"}) send("q", body);
    ASSERT_EQ(bodies("q"), "ab");
    broker::damage_message(store_, 1, broker::StoredDamage::missing);
    restart();
    const ParsedAnswer answer = ask("PurgeQueue", {{"QueueUrl", "q"}});
    ASSERT_TRUE(answer.has_error());
    EXPECT_NE(answer.error().message.find("damaged"), std::string::npos);
}

class DeduplicationRestartTest : public RestartTest,
                                 public testing::WithParamInterface<std::uint64_t> {
protected:
    DeduplicationRestartTest()
        : RestartTest(Options{.durable = true, .journal_bytes_max = GetParam()}) {}

    boost::json::object send_once(const std::string& id) {
        return send("q.fifo", "m", {{"MessageGroupId", "g"}, {"MessageDeduplicationId", id}});
    }
    std::size_t stored_ids() const {
        const broker::QueueEntry* const queue =
            core_->topology().find_vhost("/")->find_queue("q.fifo");
        return queue->record()->deduplication().ids().size();
    }
};

TEST_P(DeduplicationRestartTest, AnIdOutlivesItsMessageAndTheProcessForFiveMinutes) {
    create("q.fifo", {{"FifoQueue", "true"}});
    const auto first = send_once("a");
    remove("q.fifo", receive("q.fifo").at(0));
    advance(200s);
    for (int i = 0; i < 40; ++i) send_once(std::to_string(i));
    kill();
    EXPECT_EQ(send_once("a"), first);
    EXPECT_EQ(counts("q.fifo"), "40 0 0");
    advance(101s);
    EXPECT_NE(send_once("a").at("MessageId"), first.at("MessageId"));
    EXPECT_EQ(stored_ids(), 41u);
    restart();
    advance(301s);
    EXPECT_EQ(stored_ids(), 0u);
}

TEST_P(DeduplicationRestartTest, ADelayedMessageAndItsIdShareTheirFirstCommit) {
    create("q.fifo", {{"FifoQueue", "true"}, {"DelaySeconds", "5"}});
    send_once("first");
    put("SendMessage",
        {{"QueueUrl", "q.fifo"},
         {"MessageBody", "m"},
         {"MessageGroupId", "g"},
         {"MessageDeduplicationId", "a"}});
    for (; !work_.empty(); work_.pop_front()) {
        work_.front()();
        end_turn();
    }
    store_.sync();
    kill();
    EXPECT_EQ(counts("q.fifo"), "0 0 2");
    send_once("a");
    advance(6s);
    EXPECT_EQ(counts("q.fifo"), "2 0 0");
}

INSTANTIATE_TEST_SUITE_P(Journals, DeduplicationRestartTest, testing::Values(0, 2000));

TEST_F(RestartTest, AMessageInFlightIsInvisibleUntilItsTime) {
    create("q", {{"VisibilityTimeout", "30"}});
    for (const char* const body : {"a", "b", "c"}) send("q", body);
    EXPECT_EQ(bodies(receive("q", {{"MaxNumberOfMessages", 2}})), "ab");
    advance(10s);
    kill();
    EXPECT_EQ(counts("q"), "1 2 0");
    EXPECT_EQ(bodies("q"), "c");
    advance(19'999ms);
    EXPECT_EQ(bodies("q"), "");
    advance(1ms);
    const auto again = receive("q");
    EXPECT_EQ(bodies(again), "ab");
    EXPECT_EQ(receives(again), "22");
}

TEST_F(RestartTest, ACleanStopChangesNothingOfThat) {
    create("q", {{"VisibilityTimeout", "30"}});
    send("q", "a");
    EXPECT_EQ(bodies("q"), "a");
    restart();
    EXPECT_EQ(bodies("q"), "");
    advance(30s);
    EXPECT_EQ(receives(receive("q")), "2");
}

TEST_F(RestartTest, ItsHandleIsAsGoodAsBefore) {
    create("q", {{"VisibilityTimeout", "30"}});
    for (const char* const body : {"a", "b", "c"}) send("q", body);
    const auto got = receive("q");
    ASSERT_EQ(bodies(got), "abc");
    kill();
    remove("q", got[0]);
    EXPECT_EQ(counts("q"), "0 2 0");
    change("q", got[1], 0);
    EXPECT_EQ(bodies("q"), "b");
    change("q", got[2], 60);
    kill();
    advance(59s);
    EXPECT_EQ(bodies("q"), "b");
    advance(1s);
    EXPECT_EQ(bodies("q"), "c");
}

TEST_F(RestartTest, NobodyCanGuessAHandle) {
    create("q");
    send("q", "a");
    auto got = receive("q");
    kill();
    std::string guess = text(got[0].at("ReceiptHandle"));
    guess.back() = guess.back() == '0' ? '1' : '0';
    call("DeleteMessage", {{"QueueUrl", "q"}, {"ReceiptHandle", guess}});
    EXPECT_EQ(counts("q"), "0 1 0");
    remove("q", got[0]);
    EXPECT_EQ(counts("q"), "0 0 0");
}

TEST_F(RestartTest, WhatEndedMeanwhileIsThereAtOnce) {
    create("q", {{"VisibilityTimeout", "30"}});
    for (const char* const body : {"a", "b", "c"}) send("q", body);
    const auto got = receive("q");
    ASSERT_EQ(bodies(got), "abc");
    change("q", got[0], 0);
    change("q", got[1], 5);
    clock_.advance(5s);
    kill();
    EXPECT_EQ(bodies("q"), "ab");
}

TEST_F(RestartTest, AnExpiredHandleSurvivesIt) {
    create("q", {{"VisibilityTimeout", "1"}});
    for (const char* const body : {"a", "b", "c"}) send("q", body);
    const auto got = receive("q");
    ASSERT_EQ(bodies(got), "abc");
    advance(2s);
    kill();
    remove("q", got[0]);
    change("q", got[1], 60);
    EXPECT_EQ(counts("q"), "1 1 0");
    kill();
    EXPECT_EQ(bodies("q"), "c");
}

TEST_F(RestartTest, ADeletedMessageStaysAway) {
    create("q", {{"VisibilityTimeout", "5"}});
    send("q", "a");
    remove("q", receive("q")[0]);
    // Acknowledgements wait for the next commit.
    advance(1s);
    kill();
    EXPECT_EQ(counts("q"), "0 0 0");
    advance(10s);
    EXPECT_EQ(bodies("q"), "");
}

TEST_F(RestartTest, ReceivesAreCountedOverIt) {
    create("dead");
    create(
        "q",
        {{"VisibilityTimeout", "1"},
         {"RedrivePolicy",
          R"({"deadLetterTargetArn":"arn:aws:sqs:r:1:dead","maxReceiveCount":2})"}});
    send("q", "a");
    for (const char* const count : {"1", "2"}) {
        EXPECT_EQ(receives(receive("q")), count);
        kill();
        advance(1s);
    }
    EXPECT_EQ(bodies("q"), "");
    EXPECT_EQ(bodies("dead"), "a");
}

TEST_F(RestartTest, APurgeTakesWhatIsInFlight) {
    create("q");
    send("q", "a");
    send("q", "b");
    EXPECT_EQ(bodies(receive("q", {{"MaxNumberOfMessages", 1}})), "a");
    kill();
    call("PurgeQueue", {{"QueueUrl", "q"}});
    EXPECT_EQ(counts("q"), "0 0 0");
}

TEST_F(RestartTest, AGroupStaysLocked) {
    create("q.fifo", {{"FifoQueue", "true"}, {"VisibilityTimeout", "30"}});
    const auto put = [&](const char* group, const char* body) {
        send("q.fifo", body, {{"MessageGroupId", group}, {"MessageDeduplicationId", body}});
    };
    for (const char* const body : {"a", "b", "c"}) put("g", body);
    put("h", "x");
    const auto got = receive("q.fifo", {{"MaxNumberOfMessages", 2}});
    ASSERT_EQ(bodies(got), "ab");
    kill();
    EXPECT_EQ(bodies("q.fifo"), "x");
    EXPECT_EQ(counts("q.fifo"), "1 3 0");
    change("q.fifo", got[1], 0);
    // The first message is still in flight.
    EXPECT_EQ(bodies("q.fifo"), "");
    remove("q.fifo", got[0]);
    const auto rest = receive("q.fifo");
    EXPECT_EQ(bodies(rest), "bc");
    EXPECT_EQ(receives(rest), "21");
}

TEST_F(RestartTest, ACleanStopCountsNothingThatNobodyHasSeen) {
    create("q.fifo", {{"FifoQueue", "true"}, {"VisibilityTimeout", "1"}});
    for (const char* const body : {"a", "b", "c"})
        send("q.fifo", body, {{"MessageGroupId", "g"}, {"MessageDeduplicationId", body}});
    send("q.fifo", "x", {{"MessageGroupId", "h"}, {"MessageDeduplicationId", "x"}});
    EXPECT_EQ(bodies(receive("q.fifo", {{"MaxNumberOfMessages", 1}})), "a");
    EXPECT_EQ(bodies("q.fifo"), "x");
    restart();
    advance(1s);
    const auto got = receive("q.fifo");
    EXPECT_EQ(bodies(got), "abcx");
    EXPECT_EQ(receives(got), "2112");
}

/// The journal is short: what lives goes to the store, and the rest is a snapshot.
class RetiredTest : public RestartTest {
protected:
    RetiredTest() : RestartTest(Options{.durable = true, .journal_bytes_max = 4096}) {}
};

TEST_F(RetiredTest, TheSnapshotHasItToo) {
    create("q", {{"VisibilityTimeout", "600"}});
    send("q", "a");
    const auto got = receive("q");
    for (int i = 0; i < 100; ++i) {
        send("q", "x");
        remove("q", receive("q")[0]);
        advance(1s);
    }
    EXPECT_GT(store_.cold_messages(), 0u);
    kill();
    EXPECT_EQ(counts("q"), "0 1 0");
    kill();
    remove("q", got[0]);
    EXPECT_EQ(counts("q"), "0 0 0");
}

}  // namespace
}  // namespace lvt::sqs
