// Tests that a node which loses the leadership of one shard keeps serving its other queues.
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

class LostLeadershipTest : public RemoteQueueTest {
protected:
    std::vector<Bytes> rest(ByteView queue) {
        SimClient& reader = nodes.client(2);
        reader.consume(1, queue, true);
        nodes.advance(Milliseconds{100});
        return reader.take_bodies();
    }

    SimCluster nodes{replicating_options()};
    SimClient& home = nodes.client(0);
    SimClient& client = nodes.client(1);
};

INSTANTIATE_TEST_SUITE_P(Modes, LostLeadershipTest, remote_modes(), name_of_mode);

TEST_P(LostLeadershipTest, PendingPublishesToOtherQueuesAreConfirmed) {
    home.declare_queue(1, "replicated");
    home.declare_queue(1, "local", false);
    confirm_mode(client);
    nodes.advance(Milliseconds{300});
    // Node 0 cannot commit the first publish, so its answer to the second one waits too.
    nodes.mute(0, 1);
    nodes.mute(0, 2);
    publish_numbers(client, "replicated", 0, 1);
    publish_numbers(client, "local", 1, 1);
    nodes.run();
    ASSERT_TRUE(client.take_all().empty());
    nodes.advance(Milliseconds{2000});
    nodes.unmute_all();
    nodes.advance(Milliseconds{1000});
    const auto [acked, nacked] = confirms(client);
    EXPECT_EQ(nacked, 0u);
    EXPECT_EQ(acked, 2u);
    EXPECT_EQ(rest("replicated"), numbers(0, 1));
    EXPECT_EQ(rest("local"), numbers(1, 1));
}

}  // namespace
}  // namespace lvt::broker
