// Limits of users and virtual hosts count the clients of all nodes.
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

class ClusterLimits : public RemoteQueueTest {
protected:
    void limit(bool of_user, const Bytes& name, ShortView limit, std::int64_t value) {
        const AdminReply reply = cluster.node(0).administer(
            ChangeDefinitions{
                {PutLimits{of_user, name, amqp::Table().add_long(limit, value)}}, {}});
        ASSERT_EQ(reply.outcome, AdminOutcome::done);
        cluster.run();
    }
    /// Returns why the node closes a new connection, or an empty string if it stays open.
    Bytes refusal(std::size_t node) {
        const std::vector<Received> all = cluster.node(node).connect().take_all();
        for (const Received& one : all)
            if (const auto* const close = std::get_if<amqp::ConnectionClose>(&one.method))
                return close->reply_text;
        return {};
    }
};

TEST_P(ClusterLimits, OfConnectionsHoldWhereverTheyAre) {
    limit(false, "/", "max-connections", 2);
    cluster.client(0);
    SimClient& last = cluster.client(1);
    for (const std::size_t node : {0u, 1u})
        EXPECT_EQ(
            refusal(node),
            "NOT_ALLOWED - access to vhost '/' refused for user 'guest': connection limit (2) is "
            "reached");
    last.drop();
    cluster.run();
    EXPECT_EQ(refusal(0), "");
    limit(true, "guest", "max-connections", 1);
    EXPECT_NE(refusal(1), "");
}

TEST_P(ClusterLimits, OfChannelsCountThoseOfOtherNodes) {
    // These channels are opened before the limit is set.
    cluster.client(0).open_channel(2);
    limit(true, "guest", "max-channels", 3);
    SimClient& client = cluster.client(1);
    cluster.run();
    client.send(2, amqp::ChannelOpen{});
    EXPECT_TRUE(std::holds_alternative<amqp::ConnectionClose>(client.next().method));
}

TEST_P(ClusterLimits, ConnectionsOfAnUnreachableNodeDoNotCount) {
    limit(false, "/", "max-connections", 1);
    cluster.client(0);
    EXPECT_NE(refusal(1), "");
    cluster.cut(0, 1);
    cluster.run();
    EXPECT_EQ(refusal(1), "");
    // After the link is restored, the nodes count each other's connections again.
    cluster.join(0, 1);
    cluster.run();
    EXPECT_NE(refusal(0), "");
}

INSTANTIATE_TEST_SUITE_P(Modes, ClusterLimits, remote_modes(), name_of_mode);

}  // namespace
}  // namespace lvt::broker
