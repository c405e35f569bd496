// Tests a move that begins while another has the messages of its source in transit.
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

class OverlappingMoves : public RemoteQueueTest {
protected:
    /// The first move takes all three messages of the source, and its target's node is silent.
    void begin_both(const amqp::Table& target_arguments) {
        declare(cluster.client(1), "target", target_arguments);
        SimClient& home = cluster.client(0);
        declare(home, "source", {});
        publish_numbers(home, "source", 0, 3);
        cluster.run();
        cluster.stall(0, 1);
        for (int i = 0; i < 2; ++i) {
            cluster.node(0).begin(
                MoveMessages{.vhost = "/", .queue = "source", .target = "target"});
            cluster.advance(Milliseconds{1000});
        }
        EXPECT_TRUE(cluster.node(0).answers().empty());
    }
    AdminReply await_second(Milliseconds time) {
        cluster.advance(time);
        return cluster.node(0).answers().at(1).reply;
    }
};

INSTANTIATE_TEST_SUITE_P(Modes, OverlappingMoves, testing::Values(RemoteMode{0, 1}), name_of_mode);

TEST_P(OverlappingMoves, TheSecondSucceedsWhenTheCopiesOfTheFirstArrive) {
    begin_both({});
    cluster.unstall_all();
    const AdminReply reply = await_second(Milliseconds{500});
    EXPECT_EQ(reply.text, "");
    EXPECT_EQ(reply.left, 0u);
    EXPECT_EQ(cluster.node(1).queue("target").messages_ready, 3u);
}

TEST_P(OverlappingMoves, TheSecondFailsIfTheCopiesOfTheFirstGetNoReply) {
    begin_both({});
    const AdminReply reply = await_second(Milliseconds{9000});
    EXPECT_EQ(reply.outcome, AdminOutcome::unavailable);
    EXPECT_EQ(reply.text, "0 moved and 3 left, because the node of a target does not reply");
}

TEST_P(OverlappingMoves, AMoveThatGetsNoReplyCountsTheCopiesOfBoth) {
    begin_both({});
    cluster.advance(Milliseconds{9000});
    publish_numbers(cluster.client(0), "source", 3, 1);
    cluster.run();
    const MoveMessages third{.vhost = "/", .queue = "source", .target = "target"};
    EXPECT_EQ(cluster.node(0).administer(third).left, 4u);
}

TEST_P(OverlappingMoves, TheSecondCountsTheRejectedCopiesOfTheFirstAsLeft) {
    begin_both(amqp::Table().add_long("x-max-length", 1));
    cluster.unstall_all();
    EXPECT_EQ(await_second(Milliseconds{500}).left, 2u);
    EXPECT_EQ(cluster.node(0).queue("source").messages_ready, 2u);
}

}  // namespace
}  // namespace lvt::broker
