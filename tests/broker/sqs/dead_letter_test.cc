// A message that is received too often is always in its queue or in the dead-letter queue.
#include "broker/core/topology/vhost_parameter.h"
#include "tests/broker/sqs/endpoint_fixture.h"

namespace lvt::sqs {
namespace {

using namespace std::chrono_literals;

class DeadLetterTest : public EndpointTest {
protected:
    DeadLetterTest() : EndpointTest(Options{.durable = true}) {}

    /// Receives once, and lets the visibility timeout end.
    std::string try_once(const char* queue) {
        std::string got = bodies(receive(queue, {{"VisibilityTimeout", 1}}));
        advance(1s);
        return got;
    }
    void declare_full(const char* queue) {
        amqp::Table arguments;
        arguments.add_long("x-max-length", 1).add_string("x-overflow", "reject-publish");
        declare(queue, std::move(arguments));
    }
};

TEST_F(DeadLetterTest, ARedrivePolicyFromADefinitionsFileIsInForce) {
    declare("q");
    declare("dead");
    const char* const value = R"({"attributes":{"VisibilityTimeout":7,"MaximumMessageSize":"x",)"
                              R"("RedrivePolicy":{"deadLetterTargetArn":"arn:aws:sqs:r:1:dead",)"
                              R"("maxReceiveCount":1}}})";
    define(
        {broker::PutGlobalParameter{broker::global_name({"/", "sqs-queue", "q"}).value(), value}});
    EXPECT_EQ(attribute("q", "VisibilityTimeout"), "7");
    EXPECT_EQ(attribute("q", "MaximumMessageSize"), "1048576");
    send("q", "a");
    EXPECT_EQ(try_once("q"), "a");
    EXPECT_EQ(try_once("q"), "");
    EXPECT_EQ(counts("q"), "0 0 0");
    const auto dead = receive("dead");
    ASSERT_EQ(bodies(dead), "a");
    EXPECT_EQ(system(dead[0], "ApproximateReceiveCount"), "2");
}

TEST_F(DeadLetterTest, AMessageStaysWhileItsDeadLetterQueueIsMissing) {
    create("dead");
    create("q", {{"RedrivePolicy", redrive_to("dead", 1)}});
    call("DeleteQueue", {{"QueueUrl", "dead"}});
    send("q", "a");
    for (int i = 0; i < 3; ++i) EXPECT_EQ(try_once("q"), "a");
    create("dead");
    EXPECT_EQ(try_once("q"), "");
    EXPECT_EQ(bodies("dead"), "a");
}

TEST_F(DeadLetterTest, AQuorumQueueKeepsItToo) {
    create("dead");
    declare_quorum("q");
    set("q", "RedrivePolicy", redrive_to("dead", 1));
    call("DeleteQueue", {{"QueueUrl", "dead"}});
    send("q", "a");
    for (int i = 0; i < 3; ++i) try_once("q");
    create("dead");
    advance(10s);
    EXPECT_EQ(try_once("q"), "");
    EXPECT_EQ(bodies("dead"), "a");
}

TEST_F(DeadLetterTest, AFullDeadLetterQueueBlocksTheGroupAndLosesNothing) {
    const auto put_in = [&](const char* queue, const char* body) {
        send(queue, body, {{"MessageGroupId", "g"}, {"MessageDeduplicationId", body}});
    };
    declare_full("dead.fifo");
    put_in("dead.fifo", "x");
    create("q.fifo", {{"FifoQueue", "true"}, {"RedrivePolicy", redrive_to("dead.fifo", 1)}});
    put_in("q.fifo", "a");
    EXPECT_EQ(try_once("q.fifo"), "a");
    put_in("q.fifo", "b");
    EXPECT_EQ(try_once("q.fifo"), "");
    EXPECT_EQ(counts("q.fifo"), "1 1 0");
    call("PurgeQueue", {{"QueueUrl", "dead.fifo"}});
    advance(5s);
    EXPECT_EQ(try_once("q.fifo"), "b");
    EXPECT_EQ(bodies("dead.fifo"), "a");
}

TEST_F(DeadLetterTest, TheRetentionPeriodCountsFromTheFirstSend) {
    create("dead", {{"MessageRetentionPeriod", "100"}});
    create("q", {{"RedrivePolicy", redrive_to("dead", 1)}});
    send("q", "a");
    try_once("q");
    advance(59s);
    try_once("q");
    advance(38s);
    EXPECT_EQ(counts("dead"), "1 0 0");
    advance(2s);
    EXPECT_EQ(counts("dead"), "0 0 0");
}

}  // namespace
}  // namespace lvt::sqs
