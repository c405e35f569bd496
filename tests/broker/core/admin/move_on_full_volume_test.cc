// Tests when a full volume stops a move.
#include "tests/broker/core/admin/queue_operations_fixture.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

using MoveOnFullVolume = QueueOperations;

INSTANTIATE_TEST_SUITE_P(Lanes, MoveOnFullVolume, testing::Values(0, 3), [](const auto& info) {
    return info.param ? "ThreeLanes" : "Inline";
});

TEST_P(MoveOnFullVolume, AFullVolumeEndsALongMoveButNotADrop) {
    declare("from");
    declare("to");
    fill("to", 200, 100'000);
    AlarmState alarm{.disk = true, .disk_is_critical = true};
    broker_.core().on_alarm(alarm, broker_.clock().now());
    EXPECT_EQ(move("to", To::queue, "from").count, 200u) << "the volume still has spare space";
    alarm.disk_is_full = true;
    broker_.core().on_alarm(alarm, broker_.clock().now());
    const AdminReply reply = move("from", To::queue, "to");
    EXPECT_EQ(reply.outcome, AdminOutcome::unavailable);
    EXPECT_EQ(
        reply.text,
        fmt::format(
            "{} moved and {} left, because a node is low on disk", ready("to"), ready("from")));
    EXPECT_EQ(std::pair(reply.count, reply.left), std::pair(ready("to"), ready("from")));
    EXPECT_GT(reply.left, 100u);
    EXPECT_EQ(move("from", To::nowhere).count, reply.left);
}

TEST_P(MoveOnFullVolume, AMoveThatFitsOnAFullVolumeFinishes) {
    declare("from");
    declare("to");
    fill("from", 200, 100'000);
    AlarmState alarm{.disk = true, .disk_is_critical = true, .disk_is_full = true};
    alarm.disk_usable_bytes = 25'000'000;
    broker_.core().on_alarm(alarm, broker_.clock().now());
    EXPECT_EQ(move("from", To::queue, "to").count, 200u);
    alarm.disk_usable_bytes = 20'000'000;
    broker_.core().on_alarm(alarm, broker_.clock().now());
    const AdminReply part = broker_.administer(
        MoveMessages{.vhost = "/", .queue = "to", .count = 150, .target = "from"});
    EXPECT_EQ(part.count, 150u) << "only the selected messages must fit";
    EXPECT_EQ(move("to", To::queue, "from").count, 50u);
    EXPECT_GT(move("from", To::queue, "to").left, 100u);
}

TEST_P(MoveOnFullVolume, AMoveGoesOnIfAFullVolumeGetsSpaceSoon) {
    declare("from");
    declare("to");
    fill("from", 200, 100'000);
    broker_.core().on_alarm(
        {.disk = true, .disk_is_critical = true, .disk_is_full = true}, broker_.clock().now());
    broker_.begin(MoveMessages{.vhost = "/", .queue = "from", .target = "to"});
    broker_.advance(Milliseconds{2500});
    EXPECT_GT(ready("from"), 100u);
    broker_.core().on_alarm({}, broker_.clock().now());
    broker_.advance(Milliseconds{3000});
    EXPECT_EQ(ready("to"), 200u);
}

TEST_P(MoveOnFullVolume, AFullVolumeEndsAMoveOfTransientMessagesOnlyIfMemoryIsShort) {
    declare("from");
    declare("to");
    fill("from", 200, 100'000, false);
    AlarmState alarm{.disk = true, .disk_is_critical = true, .disk_is_full = true};
    broker_.core().on_alarm(alarm, broker_.clock().now());
    EXPECT_EQ(move("from", To::queue, "to").count, 200u);
    alarm.memory = true;
    broker_.core().on_alarm(alarm, broker_.clock().now());
    EXPECT_EQ(move("to", To::queue, "from").outcome, AdminOutcome::unavailable);
}

}  // namespace
}  // namespace lvt::broker
