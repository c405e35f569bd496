#include "tests/broker/sqs/endpoint_fixture.h"

namespace lvt::sqs {
namespace {

using namespace std::chrono_literals;

class MoveTasksTest : public EndpointTest {
protected:
    MoveTasksTest() {
        create("dead");
        create("q", {{"VisibilityTimeout", "1"}, {"RedrivePolicy", kRedrive}});
        for (const char* const body : {"a", "b", "c"}) send("q", body);
        EXPECT_EQ(bodies("q"), "abc");
        advance(1s);
        EXPECT_EQ(bodies("q"), "");
        EXPECT_EQ(counts("dead"), "3 0 0");
    }
    boost::json::object task() {
        return call("ListMessageMoveTasks", {{"SourceArn", kDead}}).at("Results").at(0).as_object();
    }

    static constexpr const char* kDead = "arn:aws:sqs:us-east-1:000000000000:dead";
    static constexpr const char* kRedrive =
        R"({"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:dead","maxReceiveCount":1})";
};

TEST_F(MoveTasksTest, MessagesGoBackToWhereTheyCameFrom) {
    call("StartMessageMoveTask", {{"SourceArn", kDead}});
    EXPECT_EQ(counts("dead"), "0 0 0");
    const auto got = receive("q");
    EXPECT_EQ(bodies(got), "abc");
    // They begin anew.
    EXPECT_EQ(system(got[0], "ApproximateReceiveCount"), "1");
    EXPECT_EQ(system(got[0], "DeadLetterQueueSourceArn"), "");
    EXPECT_EQ(text(task().at("Status")), "COMPLETED");
    EXPECT_EQ(task().at("ApproximateNumberOfMessagesMoved").to_number<int>(), 3);
}

TEST_F(MoveTasksTest, AQueueThatKnowsTheDeduplicationIdsGetsItsMessagesBack) {
    amqp::Table arguments;
    arguments.add_bool("x-message-deduplication", true)
        .add_string("x-deduplication-header", "order")
        .add_int("x-cache-size", 10);
    declare("orders", std::move(arguments));
    call("PurgeQueue", {{"QueueUrl", "dead"}});
    call(
        "SetQueueAttributes",
        {{"QueueUrl", "orders"},
         {"Attributes", {{"VisibilityTimeout", "1"}, {"RedrivePolicy", kRedrive}}}});
    const boost::json::object id{{"order", {{"DataType", "String"}, {"StringValue", "7"}}}};
    for (const char* const body : {"a", "b"}) send("orders", body, {{"MessageAttributes", id}});
    EXPECT_EQ(bodies("orders"), "a");
    advance(1s);
    EXPECT_EQ(bodies("orders"), "");
    call("StartMessageMoveTask", {{"SourceArn", kDead}});
    EXPECT_EQ(counts("dead"), "0 0 0");
    EXPECT_EQ(bodies("orders"), "a");
}

TEST_F(MoveTasksTest, SourceAndDestinationAreChecked) {
    EXPECT_EQ(
        error("StartMessageMoveTask", {{"SourceArn", "arn:aws:sqs:r:1:q"}}),
        ErrorCode::invalid_parameter_value);
    EXPECT_EQ(
        error(
            "StartMessageMoveTask",
            {{"SourceArn", kDead}, {"DestinationArn", "arn:aws:sqs:r:1:none"}}),
        ErrorCode::resource_not_found);
}

TEST_F(MoveTasksTest, TheUserMustBeAllowedToSendToTheOrigin) {
    let("limited", "^$", "^dead$", ".*");
    caller_.user = "limited";
    call("StartMessageMoveTask", {{"SourceArn", kDead}});
    EXPECT_EQ(text(task().at("Status")), "FAILED");
    EXPECT_EQ(counts("dead"), "3 0 0");
}

TEST_F(MoveTasksTest, OnesPaceIsKeptAndATaskIsCancelled) {
    create("other");
    const auto started = call(
        "StartMessageMoveTask",
        {{"SourceArn", kDead},
         {"DestinationArn", "arn:aws:sqs:us-east-1:000000000000:other"},
         {"MaxNumberOfMessagesPerSecond", 1}});
    EXPECT_EQ(counts("other"), "1 0 0");
    EXPECT_EQ(
        error("StartMessageMoveTask", {{"SourceArn", kDead}}), ErrorCode::invalid_parameter_value);
    advance(1s);
    EXPECT_EQ(counts("other"), "2 0 0");
    call("CancelMessageMoveTask", {{"TaskHandle", started.at("TaskHandle")}});
    advance(1s);
    EXPECT_EQ(counts("other"), "2 0 0");
    EXPECT_EQ(text(task().at("Status")), "CANCELLED");
    EXPECT_EQ(
        error("CancelMessageMoveTask", {{"TaskHandle", started.at("TaskHandle")}}),
        ErrorCode::resource_not_found);
}

}  // namespace
}  // namespace lvt::sqs
