// FIFO queues: groups in their order, and no message twice.
#include "tests/broker/sqs/endpoint_fixture.h"

namespace lvt::sqs {
namespace {

using namespace std::chrono_literals;

class FifoQueueTest : public EndpointTest {
protected:
    FifoQueueTest() { create("q.fifo", {{"FifoQueue", "true"}, {"VisibilityTimeout", "30"}}); }

    boost::json::object put(const char* group, const char* body, const char* id = nullptr) {
        return send(
            "q.fifo",
            body,
            {{"MessageGroupId", group}, {"MessageDeduplicationId", id ? id : body}});
    }
    boost::json::array take(int most = 10) {
        return receive("q.fifo", {{"MaxNumberOfMessages", most}});
    }
};

TEST_F(FifoQueueTest, AGroupIsBlockedWhileAMessageOfItIsInFlight) {
    put("g", "a");
    put("g", "b");
    put("h", "c");
    const auto first = take(1);
    EXPECT_EQ(bodies(first), "a");
    EXPECT_EQ(system(first[0], "MessageGroupId"), "g");
    const auto other = take();
    EXPECT_EQ(bodies(other), "c");
    EXPECT_EQ(bodies(take()), "");
    EXPECT_EQ(counts("q.fifo"), "1 2 0");
    remove("q.fifo", first[0]);
    EXPECT_EQ(bodies(take()), "b");
}

TEST_F(FifoQueueTest, WhatComesBackIsFirstAgain) {
    put("g", "a");
    put("g", "b");
    put("g", "c");
    EXPECT_EQ(bodies(take(2)), "ab");
    advance(30s);
    const auto again = take();
    EXPECT_EQ(bodies(again), "abc");
    EXPECT_EQ(system(again[0], "ApproximateReceiveCount"), "2");
    EXPECT_EQ(system(again[2], "ApproximateReceiveCount"), "1");
    EXPECT_LT(system(again[0], "SequenceNumber"), system(again[1], "SequenceNumber"));
    EXPECT_EQ(system(again[0], "SequenceNumber").size(), 20u);
}

TEST_F(FifoQueueTest, MessagesBeforeTheFirstOneInFlightAreAvailable) {
    for (const char* const body : {"a", "b", "c"}) put("g", body);
    const auto got = take();
    ASSERT_EQ(bodies(got), "abc");
    ASSERT_TRUE(hide("q.fifo", got[1], 60).has_value());
    advance(30s);
    EXPECT_EQ(bodies(take()), "a");
    EXPECT_EQ(bodies(take()), "");
}

TEST_F(FifoQueueTest, GroupsTakeTurns) {
    for (const char* const name : {"a", "b", "c"}) put(name, name);
    std::string order;
    for (int i = 0; i < 6; ++i)
        order += bodies(receive("q.fifo", {{"MaxNumberOfMessages", 1}, {"VisibilityTimeout", 0}}));
    EXPECT_EQ(order, "abcabc");
}

TEST_F(FifoQueueTest, ABatchWithAnIncompleteEntryIsRejectedAsAWhole) {
    const boost::json::object good{
        {"Id", "1"},
        {"MessageBody", "a"},
        {"MessageGroupId", "g"},
        {"MessageDeduplicationId", "a"}};
    for (const char* const missing : {"MessageGroupId", "MessageDeduplicationId"}) {
        boost::json::object bad = good;
        bad["Id"] = "2";
        bad.erase(missing);
        EXPECT_EQ(
            error(
                "SendMessageBatch",
                {{"QueueUrl", "q.fifo"}, {"Entries", boost::json::array{bad, good}}}),
            ErrorCode::invalid_parameter_value);
    }
    EXPECT_EQ(counts("q.fifo"), "0 0 0");
}

TEST_F(FifoQueueTest, WhoAsksAgainByTheSameNameGetsTheSame) {
    for (const char* const body : {"a", "b", "c"}) put("g", body);
    const auto ask_as = [&](const char* name) {
        return receive("q.fifo", {{"MaxNumberOfMessages", 2}, {"ReceiveRequestAttemptId", name}});
    };
    const auto first = ask_as("one");
    EXPECT_EQ(bodies(first), "ab");
    advance(20s);
    const auto again = ask_as("one");
    EXPECT_EQ(bodies(again), "ab");
    EXPECT_EQ(again[0].at("ReceiptHandle"), first[0].at("ReceiptHandle"));
    EXPECT_EQ(system(again[0], "ApproximateReceiveCount"), "1");
    EXPECT_EQ(bodies(ask_as("two")), "");
    // Their time has begun anew.
    advance(20s);
    EXPECT_EQ(bodies(take()), "");
    remove("q.fifo", again[0]);
    EXPECT_EQ(bodies(ask_as("one")), "");
    advance(10s);
    EXPECT_EQ(bodies(ask_as("one")), "bc");
}

TEST_F(FifoQueueTest, OnlyFifoQueuesKnowAttempts) {
    create("q");
    EXPECT_EQ(
        error("ReceiveMessage", {{"QueueUrl", "q"}, {"ReceiveRequestAttemptId", "one"}}),
        ErrorCode::invalid_parameter_value);
}

TEST_F(FifoQueueTest, TheQueuesDelayHoldsForAllMessages) {
    create("late.fifo", {{"FifoQueue", "true"}, {"DelaySeconds", "5"}});
    send(
        "late.fifo",
        "a",
        {{"MessageGroupId", "g"}, {"MessageDeduplicationId", "a"}, {"DelaySeconds", 0}});
    EXPECT_EQ(bodies("late.fifo"), "");
    advance(5s);
    EXPECT_EQ(bodies("late.fifo"), "a");
}

TEST_F(FifoQueueTest, ADeadLettersDeduplicationIdIsItsMessageId) {
    create("dead.fifo", {{"FifoQueue", "true"}});
    create(
        "s.fifo",
        {{"FifoQueue", "true"},
         {"VisibilityTimeout", "0"},
         {"RedrivePolicy",
          R"({"deadLetterTargetArn":"arn:aws:sqs:r:1:dead.fifo","maxReceiveCount":1})"}});
    const auto sent =
        send("s.fifo", "a", {{"MessageGroupId", "g"}, {"MessageDeduplicationId", "mine"}});
    EXPECT_EQ(system(receive("s.fifo")[0], "MessageDeduplicationId"), "mine");
    advance(1s);
    EXPECT_EQ(bodies("s.fifo"), "");
    const auto dead = receive("dead.fifo");
    ASSERT_EQ(bodies(dead), "a");
    EXPECT_EQ(system(dead[0], "MessageDeduplicationId"), text(sent.at("MessageId")));
}

TEST_F(FifoQueueTest, AHandleThatIsOverIsAnError) {
    put("g", "a");
    const auto got = take();
    advance(30s);
    EXPECT_EQ(
        error(
            "DeleteMessage",
            {{"QueueUrl", "q.fifo"}, {"ReceiptHandle", got[0].at("ReceiptHandle")}}),
        ErrorCode::invalid_parameter_value);
}

TEST_F(FifoQueueTest, AMessageIsTakenOnceInFiveMinutes) {
    const auto first = put("g", "a", "id");
    const auto again = put("g", "b", "id");
    EXPECT_EQ(again.at("MessageId"), first.at("MessageId"));
    EXPECT_EQ(again.at("SequenceNumber"), first.at("SequenceNumber"));
    // The digest is that of what was sent.
    EXPECT_NE(again.at("MD5OfMessageBody"), first.at("MD5OfMessageBody"));
    EXPECT_EQ(bodies(take()), "a");
    advance(5min);
    EXPECT_NE(put("g", "c", "id").at("MessageId"), first.at("MessageId"));
}

TEST_F(FifoQueueTest, TheBodyMayStandForTheId) {
    const boost::json::object plain{
        {"QueueUrl", "q.fifo"}, {"MessageBody", "a"}, {"MessageGroupId", "g"}};
    EXPECT_EQ(error("SendMessage", plain), ErrorCode::invalid_parameter_value);
    call(
        "SetQueueAttributes",
        {{"QueueUrl", "q.fifo"}, {"Attributes", {{"ContentBasedDeduplication", "true"}}}});
    call("SendMessage", plain);
    call("SendMessage", plain);
    EXPECT_EQ(bodies(take()), "a");
}

TEST_F(FifoQueueTest, ALongPollIsServedWhenTheGroupIsFree) {
    put("g", "a");
    put("g", "b");
    const auto first = take(1);
    const Pending poll = begin("ReceiveMessage", receiving("q.fifo", {{"WaitTimeSeconds", 20}}));
    EXPECT_FALSE(poll->has_value());
    remove("q.fifo", first[0]);
    ASSERT_TRUE(poll->has_value());
    EXPECT_EQ(bodies(messages(poll)), "b");
}

TEST_F(FifoQueueTest, ReceivedTooOften) {
    create("dead.fifo", {{"FifoQueue", "true"}});
    call(
        "SetQueueAttributes",
        {{"QueueUrl", "q.fifo"},
         {"Attributes",
          {{"RedrivePolicy",
            R"({"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:dead.fifo",)"
            R"("maxReceiveCount":1})"}}}});
    put("g", "a");
    put("g", "b");
    EXPECT_EQ(bodies(take(1)), "a");
    advance(30s);
    EXPECT_EQ(bodies(take()), "b");
    EXPECT_EQ(bodies(receive("dead.fifo")), "a");
}

TEST_F(FifoQueueTest, APurgeTakesAllOfIt) {
    put("g", "a");
    put("g", "b");
    EXPECT_EQ(bodies(take(1)), "a");
    call("PurgeQueue", {{"QueueUrl", "q.fifo"}});
    EXPECT_EQ(counts("q.fifo"), "0 0 0");
    put("g", "a");
    EXPECT_EQ(bodies(take()), "a");
}

TEST_F(FifoQueueTest, WithoutReceiversTheMessagesAreTheCoresAgain) {
    put("g", "a");
    put("g", "b");
    remove("q.fifo", take(1)[0]);
    EXPECT_EQ(core_->status().messages_unacknowledged, 1u);
    advance(10s);
    EXPECT_EQ(core_->status().messages_unacknowledged, 0u);
    EXPECT_EQ(bodies(take()), "b");
}

}  // namespace
}  // namespace lvt::sqs
