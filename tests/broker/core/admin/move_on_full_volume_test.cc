// Tests when a full volume stops a move.
#include "tests/broker/core/admin/queue_operations_fixture.h"

namespace lvt::broker {
namespace {

class MoveOnFullVolume : public OperateQueues {
protected:
    void fill_source(bool is_persistent = true) {
        declare("from");
        declare("to");
        fill("from", 200, 10'000, is_persistent);
        broker_.advance(Milliseconds{100});
    }
};

INSTANTIATE_TEST_SUITE_P(Lanes, MoveOnFullVolume, testing::Values(0, 3), [](const auto& info) {
    return info.param ? "ThreeLanes" : "Inline";
});

TEST_P(MoveOnFullVolume, AMoveTakesWhatFitsAndADropNeedsNoSpace) {
    fill_source();
    broker_.leave_unreserved(505'000);
    broker_.begin(MoveMessages{.vhost = "/", .queue = "from", .target = "to"});
    for (int i = 0; i < 100 && broker_.answers().empty(); ++i) broker_.advance(Milliseconds{100});
    ASSERT_FALSE(broker_.answers().empty());
    const AdminReply reply = broker_.answers().back().reply;
    EXPECT_EQ(reply.outcome, AdminOutcome::unavailable);
    EXPECT_EQ(reply.text, "50 moved and 150 left, because a node is low on disk");
    EXPECT_EQ(std::pair(reply.count, reply.left), std::pair(ready("to"), ready("from")));
    EXPECT_EQ(move("from", To::nowhere).count, reply.left);
}

TEST_P(MoveOnFullVolume, AMoveGoesOnAsItsOriginalsAreFreed) {
    fill_source();
    broker_.leave_unreserved(0);
    broker_.begin(MoveMessages{.vhost = "/", .queue = "from", .target = "to"});
    for (int round = 0; round < 4; ++round) {
        broker_.advance(Milliseconds{5000});
        EXPECT_EQ(ready("to"), 50u * round);
        broker_.leave_unreserved(505'000);
    }
    broker_.advance(Milliseconds{500});
    EXPECT_EQ(ready("to"), 200u);
}

TEST_P(MoveOnFullVolume, TransientMessagesNeedNoSpace) {
    fill_source(false);
    broker_.leave_unreserved(0);
    EXPECT_EQ(move("from", To::queue, "to").count, 200u);
}

}  // namespace
}  // namespace lvt::broker
