// Standard queues: what clients send, get, delete and give back.
#include "protocol/amqp/properties.h"
#include "tests/broker/sqs/endpoint_fixture.h"

#include <set>

namespace lvt::sqs {
namespace {

using namespace std::chrono_literals;
using StandardQueueTest = EndpointTest;

TEST_F(StandardQueueTest, AMessageIsSentReceivedAndDeleted) {
    create("q");
    const auto sent = send("q", "hello");
    EXPECT_EQ(text(sent.at("MD5OfMessageBody")), "5d41402abc4b2a76b9719d911017c592");
    const auto got = receive("q");
    ASSERT_EQ(bodies(got), "hello");
    EXPECT_EQ(got[0].at("MessageId"), sent.at("MessageId"));
    EXPECT_EQ(got[0].at("MD5OfBody"), sent.at("MD5OfMessageBody"));
    EXPECT_EQ(system(got[0], "ApproximateReceiveCount"), "1");
    EXPECT_EQ(system(got[0], "SenderId"), "guest");
    EXPECT_EQ(counts("q"), "0 1 0");
    remove("q", got[0]);
    EXPECT_EQ(counts("q"), "0 0 0");
    // Twice is fine.
    remove("q", got[0]);
}

TEST_F(StandardQueueTest, AttributesComeBackWithTheirDigest) {
    create("q");
    const boost::json::object attributes{
        {"n", {{"DataType", "Number"}, {"StringValue", "42"}}},
        {"p", {{"DataType", "Number"}, {"StringValue", "1.50"}}},
        {"t", {{"DataType", "String.json"}, {"StringValue", "{}"}}},
        {"b", {{"DataType", "Binary"}, {"BinaryValue", "AAH/"}}},
        {"x-death", {{"DataType", "String"}, {"StringValue", "not mine"}}},
        {"CC", {{"DataType", "String"}, {"StringValue", "elsewhere"}}},
        {"amqp.type", {{"DataType", "String"}, {"StringValue", "order"}}}};
    const auto sent = send("q", "a", {{"MessageAttributes", attributes}});
    const auto got = receive("q");
    ASSERT_EQ(got.size(), 1u);
    EXPECT_EQ(got[0].at("MessageAttributes").as_object(), attributes);
    EXPECT_EQ(got[0].at("MD5OfMessageAttributes"), sent.at("MD5OfMessageAttributes"));
}

TEST_F(StandardQueueTest, WhatIsNotDeletedComesBackAtItsTime) {
    create("q", {{"VisibilityTimeout", "10"}});
    send("q", "a");
    send("q", "b");
    const auto first = receive("q", {{"MaxNumberOfMessages", 1}});
    EXPECT_EQ(bodies(first), "a");
    advance(9'999ms);
    EXPECT_EQ(counts("q"), "1 1 0");
    advance(1ms);
    EXPECT_EQ(counts("q"), "2 0 0");
    const auto again = receive("q");
    EXPECT_EQ(bodies(again), "ab");
    EXPECT_EQ(system(again[0], "ApproximateReceiveCount"), "2");
    EXPECT_EQ(system(again[1], "ApproximateReceiveCount"), "1");
    EXPECT_EQ(
        system(again[0], "ApproximateFirstReceiveTimestamp"),
        system(first[0], "ApproximateFirstReceiveTimestamp"));
}

TEST_F(StandardQueueTest, VisibilityIsChanged) {
    create("q");
    send("q", "a");
    const auto change = [&](const boost::json::value& message, int seconds) {
        return boost::json::object{
            {"QueueUrl", "q"},
            {"ReceiptHandle", message.at("ReceiptHandle")},
            {"VisibilityTimeout", seconds}};
    };
    const auto got = receive("q");
    call("ChangeMessageVisibility", change(got[0], 60));
    advance(59s);
    EXPECT_EQ(bodies("q"), "");
    call("ChangeMessageVisibility", change(got[0], 0));
    const auto again = receive("q");
    EXPECT_EQ(bodies(again), "a");
    // The previous handle changes the visibility too.
    call("ChangeMessageVisibility", change(got[0], 5));
    advance(1s);
    EXPECT_EQ(
        error("ChangeMessageVisibility", change(again[0], 43'200)),
        ErrorCode::invalid_parameter_value);
    EXPECT_EQ(
        error("DeleteMessage", {{"QueueUrl", "q"}, {"ReceiptHandle", "nonsense"}}),
        ErrorCode::receipt_handle_is_invalid);
}

TEST_F(StandardQueueTest, ALongPollWaitsForTheFirstMessage) {
    create("q");
    const Pending poll = begin("ReceiveMessage", receiving("q", {{"WaitTimeSeconds", 20}}));
    advance(19s);
    EXPECT_FALSE(poll->has_value());
    // Nothing is to be done until it ends, or a message comes.
    EXPECT_EQ(endpoint_->next_deadline(), clock_.now().monotonic + 1s);
    send("q", "a");
    ASSERT_TRUE(poll->has_value());
    EXPECT_EQ(bodies(messages(poll)), "a");
    EXPECT_EQ(counts("q"), "0 1 0");
}

TEST_F(StandardQueueTest, ALongPollEndsWithNothing) {
    create("q");
    const Pending poll = begin("ReceiveMessage", receiving("q", {{"WaitTimeSeconds", 20}}));
    advance(20s);
    ASSERT_TRUE(poll->has_value());
    EXPECT_EQ(messages(poll).size(), 0u);
    // It leaves no consumer behind.
    send("q", "a");
    EXPECT_EQ(counts("q"), "1 0 0");
}

TEST_F(StandardQueueTest, AClientThatHasHungUpConsumesNothing) {
    create("q");
    bool gone = false;
    caller_.is_gone = [&] { return gone; };
    (void)begin("ReceiveMessage", receiving("q", {{"WaitTimeSeconds", 20}}));
    gone = true;
    send("q", "a");
    EXPECT_EQ(counts("q"), "1 0 0");
    caller_.is_gone = nullptr;
    const auto got = receive("q");
    ASSERT_EQ(bodies(got), "a");
    EXPECT_EQ(system(got[0], "ApproximateReceiveCount"), "1");
}

TEST_F(StandardQueueTest, MessagesAreHeldBack) {
    create("q", {{"DelaySeconds", "5"}});
    send("q", "a");
    send("q", "b", {{"DelaySeconds", 0}});
    send("q", "c", {{"DelaySeconds", 7}});
    EXPECT_EQ(counts("q"), "1 0 2");
    EXPECT_EQ(bodies("q"), "b");
    advance(5s);
    EXPECT_EQ(bodies("q"), "a");
    advance(2s);
    EXPECT_EQ(bodies("q"), "c");
}

TEST_F(StandardQueueTest, WhatIsReceivedTooOftenGoesToTheDeadLetterQueue) {
    create("dead");
    create("q", {{"VisibilityTimeout", "1"}});
    call(
        "SetQueueAttributes",
        {{"QueueUrl", "q"},
         {"Attributes",
          {{"RedrivePolicy",
            R"({"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:dead",)"
            R"("maxReceiveCount":"2"})"}}}});
    const auto sent = send("q", "a");
    for (const char* const count : {"1", "2"}) {
        const auto got = receive("q");
        ASSERT_EQ(bodies(got), "a");
        EXPECT_EQ(system(got[0], "ApproximateReceiveCount"), count);
        advance(1s);
    }
    EXPECT_EQ(bodies("q"), "");
    const auto dead = receive("dead");
    ASSERT_EQ(bodies(dead), "a");
    EXPECT_EQ(dead[0].at("MessageId"), sent.at("MessageId"));
    EXPECT_EQ(system(dead[0], "DeadLetterQueueSourceArn"), "arn:aws:sqs:us-east-1:000000000000:q");
    const auto sources = call("ListDeadLetterSourceQueues", {{"QueueUrl", "dead"}});
    EXPECT_EQ(
        sources.at("queueUrls"), (boost::json::array{"http://127.0.0.1:9324/000000000000/q"}));
}

TEST_F(StandardQueueTest, ABatchAnswersForEachEntry) {
    create("q", {{"MaximumMessageSize", "1024"}});
    const auto answer = call(
        "SendMessageBatch",
        {{"QueueUrl", "q"},
         {"Entries",
          {{{"Id", "good"}, {"MessageBody", "a"}},
           {{"Id", "empty"}, {"MessageBody", ""}},
           {{"Id", "long"}, {"MessageBody", std::string(1025, 'a')}}}}});
    ASSERT_EQ(answer.at("Successful").as_array().size(), 1u);
    EXPECT_EQ(text(answer.at("Successful").at(0).at("Id")), "good");
    EXPECT_EQ(answer.at("Failed").as_array().size(), 2u);
    const auto got = receive("q");
    const auto deleted = call(
        "DeleteMessageBatch",
        {{"QueueUrl", "q"},
         {"Entries",
          {{{"Id", "a"}, {"ReceiptHandle", got[0].at("ReceiptHandle")}},
           {{"Id", "b"}, {"ReceiptHandle", "nonsense"}}}}});
    EXPECT_EQ(text(deleted.at("Successful").at(0).at("Id")), "a");
    EXPECT_EQ(text(deleted.at("Failed").at(0).at("Code")), "ReceiptHandleIsInvalid");
    EXPECT_EQ(counts("q"), "0 0 0");
}

TEST_F(StandardQueueTest, APurgeTakesAllOfIt) {
    create("q");
    send("q", "a");
    send("q", "b");
    send("q", "c", {{"DelaySeconds", 60}});
    EXPECT_EQ(bodies(receive("q", {{"MaxNumberOfMessages", 1}})), "a");
    EXPECT_EQ(counts("q"), "1 1 1");
    call("PurgeQueue", {{"QueueUrl", "q"}});
    EXPECT_EQ(counts("q"), "0 0 0");
    advance(60s);
    EXPECT_EQ(counts("q"), "0 0 0");
}

TEST_F(StandardQueueTest, WhoWaitsHearsOfTheQueuesEnd) {
    create("q");
    const Pending poll = begin("ReceiveMessage", receiving("q", {{"WaitTimeSeconds", 20}}));
    call("DeleteQueue", {{"QueueUrl", "q"}});
    ASSERT_TRUE(poll->has_value());
    EXPECT_EQ((*poll)->error().code, ErrorCode::queue_does_not_exist);
    EXPECT_EQ(
        error("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "a"}}),
        ErrorCode::queue_does_not_exist);
}

/// A session of AMQP's on the other lane.
class WithAmqpTest : public EndpointTest {
protected:
    WithAmqpTest() {
        broker::CommandBatch batch;
        broker::LoginRequest login;
        login.user = "guest";
        login.internal = true;
        batch.emplace_back(broker::Login{kSession, std::move(login)});
        batch.emplace_back(broker::OpenVhost{kSession, broker::VhostRequest{"/", {}, 1, 0, 0}});
        batch.emplace_back(broker::OpenChannel{kSession, kChannel});
        amqp(std::move(batch));
    }
    void publish(const char* queue, ByteView properties, ByteView body) {
        broker::CommandBatch batch;
        batch.emplace_back(
            broker::Publish{
                kSession,
                kChannel,
                false,
                0,
                broker::MessageBuilder::build(
                    pool_, {"", ShortView::asserted(queue), properties, body.size()}, body),
                nullptr});
        amqp(std::move(batch));
    }
    broker::MessagePtr get(const char* queue) {
        broker::CommandBatch batch;
        amqp::BasicGet method;
        method.queue = queue;
        method.no_ack = true;
        batch.emplace_back(
            broker::Perform{kSession, kChannel, std::make_unique<amqp::Method>(method)});
        for (broker::LaneEffect& effect : amqp(std::move(batch)))
            if (auto* const got = std::get_if<broker::GotMessage>(&effect)) return got->message;
        return {};
    }

    static constexpr broker::SessionId kSession{0, 1};
    static constexpr broker::ChannelId kChannel{1};
    broker::MessagePool pool_;
};

TEST_F(WithAmqpTest, ItSeesWhatSqsHasSent) {
    create("q");
    const auto sent = send(
        "q",
        "hello",
        {{"MessageAttributes",
          {{"n", {{"DataType", "Number"}, {"StringValue", "42"}}},
           {"amqp.correlation_id", {{"DataType", "String"}, {"StringValue", "c"}}}}}});
    const broker::MessagePtr got = get("q");
    ASSERT_TRUE(got);
    EXPECT_EQ(got->body(), "hello");
    const amqp::Properties properties(got->properties());
    EXPECT_EQ(properties.message_id(), ByteView(text(sent.at("MessageId"))));
    EXPECT_EQ(properties.correlation_id(), ByteView("c"));
    EXPECT_EQ(properties.delivery_mode(), amqp::kPersistent);
    EXPECT_EQ(amqp::TableView(*properties.headers()).find("n")->integer(), 42);
}

TEST_F(WithAmqpTest, SqsSeesWhatItHasPublished) {
    create("q");
    amqp::Table headers;
    headers.add_string("colour", "red").add_int("n", 7).add_bool("f", true);
    headers.add_table("deep", {});
    const Bytes properties = amqp::PropertiesBuilder()
                                 .set_headers(headers)
                                 .set_text(amqp::property::kMessageId, "mine")
                                 .set_text(amqp::property::kType, "order")
                                 .build();
    publish("q", properties, "a");
    publish("q", ByteView("\0\0", 2), ByteView("\0\1", 2));
    const auto got = receive("q");
    ASSERT_EQ(got.size(), 2u);
    EXPECT_EQ(text(got[0].at("MessageId")).size(), 36u);
    EXPECT_EQ(
        got[0].at("MessageAttributes").as_object(),
        (boost::json::object{
            {"amqp.message_id", {{"DataType", "String"}, {"StringValue", "mine"}}},
            {"amqp.type", {{"DataType", "String"}, {"StringValue", "order"}}},
            {"colour", {{"DataType", "String"}, {"StringValue", "red"}}},
            {"f", {{"DataType", "String"}, {"StringValue", "true"}}},
            {"n", {{"DataType", "Number"}, {"StringValue", "7"}}}}));
    // What is no text comes as base64, and says so.
    EXPECT_EQ(text(got[1].at("Body")), "AAE=");
    EXPECT_EQ(
        text(got[1].at("MessageAttributes").at("amqp.body_encoding").at("StringValue")), "base64");
}

TEST_F(WithAmqpTest, EqualMessagesHaveDistinctIdsThatSurviveRedelivery) {
    create("q", {{"VisibilityTimeout", "1"}});
    const Bytes named =
        amqp::PropertiesBuilder().set_text(amqp::property::kMessageId, "ID:1").build();
    for (int i = 0; i < 2; ++i) {
        publish("q", ByteView("\0\0", 2), "a");
        publish("q", named, "a");
    }
    const auto ids = [&] {
        std::set<std::string> out;
        for (const auto& one : receive("q")) out.insert(text(one.at("MessageId")));
        return out;
    };
    const auto first = ids();
    ASSERT_EQ(first.size(), 4u);
    for (const std::string& id : first) {
        EXPECT_EQ(id.size(), 36u);
        EXPECT_EQ(id.find_first_not_of("0123456789abcdef-"), std::string::npos);
    }
    // The fifth requeue moves the messages to the tail.
    for (int i = 0; i < 7; ++i) {
        advance(1s);
        EXPECT_EQ(ids(), first);
    }
}

TEST_F(WithAmqpTest, ALateDeleteRemovesOnlyItsOwnOfTwoEqualMessages) {
    create("q", {{"VisibilityTimeout", "1"}});
    for (int i = 0; i < 2; ++i) publish("q", ByteView("\0\0", 2), "a");
    const auto got = receive("q");
    ASSERT_EQ(got.size(), 2u);
    advance(1s);
    ASSERT_TRUE(get("q"));
    remove("q", got[0]);
    const auto rest = receive("q");
    ASSERT_EQ(rest.size(), 1u);
    EXPECT_EQ(rest[0].at("MessageId"), got[1].at("MessageId"));
    advance(1s);
    remove("q", rest[0]);
    EXPECT_FALSE(get("q"));
}

TEST_F(WithAmqpTest, APollIsServedByAPublish) {
    create("q");
    const Pending poll = begin("ReceiveMessage", receiving("q", {{"WaitTimeSeconds", 20}}));
    publish("q", ByteView("\0\0", 2), "a");
    ASSERT_TRUE(poll->has_value());
    EXPECT_EQ(bodies(messages(poll)), "a");
}

}  // namespace
}  // namespace lvt::sqs
