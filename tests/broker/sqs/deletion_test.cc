// Tests sends that meet the deletion of their queue on a single node.
#include "tests/broker/sqs/endpoint_fixture.h"

namespace lvt::sqs {
namespace {

class DeletionTest : public EndpointTest {
protected:
    DeletionTest() : EndpointTest(Options{.durable = true}) { create("q"); }

    void delete_queue() {
        broker::AdminRequest request = broker::RemoveQueue{"/", "q", false, false};
        core_->administer(broker::AdminId(1'000'000), request, clock_.now());
        end_turn();
    }
};

TEST_F(DeletionTest, ASendThatTheDeletionOvertakesFindsNoQueue) {
    const Pending sent = put("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "a"}});
    delete_queue();
    run();
    const ParsedAnswer answer = sent->value_or(ParsedAnswer(ApiError{}));
    ASSERT_TRUE(answer.has_error());
    EXPECT_EQ(answer.error().code, ErrorCode::queue_does_not_exist);
}

TEST_F(DeletionTest, ASendSucceedsIfItsQueueIsDeletedWhileTheMessageIsSynced) {
    const Pending sent = put("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "a"}});
    work_.emplace_back([&] {
        EXPECT_FALSE(sent->has_value());
        delete_queue();
    });
    run();
    EXPECT_TRUE(sent->value_or(ParsedAnswer(ApiError{})).has_value());
}

TEST_F(DeletionTest, ADelayedSendFailsIfItsQueueIsDeclaredAgainWithoutTheBinding) {
    send("q", "a", {{"DelaySeconds", 1}});
    const Pending sent =
        put("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "b"}, {"DelaySeconds", 1}});
    delete_queue();
    declare("q");
    EXPECT_TRUE(sent->value_or(ParsedAnswer(boost::json::object())).has_error());
}

TEST_F(DeletionTest, ASendThatMissesItsDelayExchangeFailsAlone) {
    send("q", "a", {{"DelaySeconds", 1}});
    const Pending other = put("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "b"}});
    const Pending delayed =
        put("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "c"}, {"DelaySeconds", 1}});
    define({broker::DeleteExchange{"/", "sqs.delay.q"}});
    EXPECT_TRUE(other->value_or(ParsedAnswer(ApiError{})).has_value());
    EXPECT_TRUE(delayed->value_or(ParsedAnswer(boost::json::object())).has_error());
}

}  // namespace
}  // namespace lvt::sqs
