// A large transaction in a cluster takes several turns, and stays atomic through failures.
#include "broker/core/context/session_state.h"
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

/// Node 0 leads the queues "q" and "work". The parameter is the node of the transaction's client.
/// The transaction publishes kMessages messages to "q", and acknowledges the only one of "work".
class LargeClusterTransaction : public testing::TestWithParam<std::size_t> {
protected:
    static constexpr int kMessages = 4'000;

    void SetUp() override {
        SimClient& owner = nodes.client(0);
        for (const ByteView queue : {"q", "work"}) owner.declare_queue(1, queue);
        owner.publish(1, "", "work", "job");
        pass(300);
        const std::optional<Received> job = client.get(1, "work", false);
        ASSERT_TRUE(job);
        client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
        for (const Bytes& body : numbers(0, kMessages)) client.publish(1, "", "q", body);
        client.ack(1, std::get<amqp::BasicGetOk>(job->method).delivery_tag);
        nodes.run();
        client.send(1, amqp::TxCommit{});
        for (int step = 0; step < 1'000 && published() == 0; ++step) nodes.run(1);
        ASSERT_GT(published(), 0U);
        ASSERT_LT(published(), std::uint64_t{kMessages});
    }
    static SimClusterOptions options() {
        SimClusterOptions out;
        out.nodes = 3;
        out.shards = true;
        out.core.replicate = Replicate::durable;
        return out;
    }
    void pass(std::int64_t milliseconds) { nodes.advance(Milliseconds{milliseconds}); }
    /// Returns how many publishes of the transaction the client's node has applied.
    std::uint64_t published() {
        for (const auto& lane : nodes.node(GetParam()).core().sessions()) {
            for (const auto& session : lane) {
                const ChannelState* const channel =
                    session ? session->channel(ChannelId(1)) : nullptr;
                if (channel && channel->mode == ChannelMode::transaction)
                    return channel->transaction.published;
            }
        }
        return 0;
    }
    /// Returns the bodies of all messages of the queue. Node 2 never fails in these tests.
    std::vector<Bytes> drain(ByteView queue) {
        SimClient& reader = nodes.client(2);
        reader.consume(1, queue, true);
        pass(1000);
        return reader.take_bodies();
    }
    void expect_all() {
        EXPECT_EQ(drain("q"), numbers(0, kMessages));
        EXPECT_TRUE(drain("work").empty());
    }

    SimCluster nodes{options()};
    SimClient& client = nodes.client(GetParam());
};

TEST_P(LargeClusterTransaction, IsCompleteWhenItIsAnswered) {
    client.expect<amqp::TxCommitOk>();
    nodes.crash(0);
    pass(2000);
    expect_all();
}

TEST_P(LargeClusterTransaction, LeavesNothingWhenItsNodeCrashes) {
    // The other nodes get the chance to commit whatever has reached them.
    nodes.freeze(GetParam());
    nodes.run();
    nodes.wake(GetParam());
    nodes.crash(GetParam());
    pass(2000);
    EXPECT_TRUE(drain("q").empty());
    EXPECT_EQ(drain("work"), std::vector<Bytes>{"job"});
}

TEST_P(LargeClusterTransaction, IsCompleteAfterAHandover) {
    const QueueEntry& queue = *nodes.node(0).core().topology().find_vhost("/")->find_queue("q");
    nodes.node(0).begin(HandOverShard{queue.home, cluster::NodeId(3)});
    pass(2000);
    client.expect<amqp::TxCommitOk>();
    EXPECT_EQ(queue.server, cluster::NodeId(3));
    expect_all();
}

TEST_P(LargeClusterTransaction, IsCompleteAfterTheLossOfAnotherNode) {
    nodes.crash(1 - GetParam());
    pass(2000);
    client.expect<amqp::TxCommitOk>();
    expect_all();
}

TEST_P(LargeClusterTransaction, IsCompleteWhenItsClientDisconnects) {
    client.drop();
    pass(1000);
    expect_all();
}

INSTANTIATE_TEST_SUITE_P(
    Nodes, LargeClusterTransaction, testing::Values(0, 1),
    [](const auto& info) { return info.param == 0 ? "AtTheLeader" : "AtAFollower"; });

}  // namespace
}  // namespace lvt::broker
