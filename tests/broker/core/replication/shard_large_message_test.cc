// Tests faults between the log entries of a replicated message that needs many of them.
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>

namespace lvt::broker {
namespace {

constexpr std::size_t kBytes = 9'000'000;
/// A message of kBytes needs this many entries.
constexpr std::uint64_t kEntriesOfPieces = 12;
constexpr int kStepsMax = 10'000;

/// Returns a body whose pieces all differ.
Bytes large_body() {
    Bytes body;
    for (std::size_t i = 0; body.size() < kBytes; ++i) body += std::to_string(i) + Bytes(999, '.');
    return body;
}

/// The parameter is the number of entries that are committed before the fault. Node 0 leads "q",
/// and the client is at node 1.
class LargeReplicatedMessageTest : public testing::TestWithParam<std::uint64_t> {
protected:
    LargeReplicatedMessageTest() {
        home.declare_queue(1, "q");
        client.call<amqp::ConfirmSelectOk>(1, amqp::ConfirmSelect{});
        pass(300);
    }
    static SimClusterOptions replicated() {
        SimClusterOptions out;
        out.nodes = 3;
        out.seed = GetParam();
        out.shards = true;
        out.core.replicate = Replicate::durable;
        out.core.shard_log_bytes_max = 10'000;
        return out;
    }
    void pass(std::int64_t milliseconds) { nodes.advance(Milliseconds{milliseconds}); }
    const QueueEntry& queue() {
        return *nodes.node(0).core().topology().find_vhost("/")->find_queue("q");
    }
    ShardStatus status(std::size_t node = 0) {
        const std::vector<ShardStatus> all = nodes.node(node).core().shard_status();
        return *std::ranges::find(all, queue().home, &ShardStatus::shard);
    }
    /// Publishes the large message, and a small one after it.
    void begin_to_publish() {
        const std::uint64_t enough = status().committed.value() + GetParam();
        client.publish(1, "", "q", body);
        client.publish(1, "", "q", "behind");
        run_until([&] { return status().committed.value() >= enough; });
    }
    void run_until(const std::function<bool()>& done) {
        for (int i = 0; i < kStepsMax && !done(); ++i) nodes.run(1);
    }
    void join_others(std::size_t node) {
        for (std::size_t other = 0; other < 3; ++other)
            if (other != node) nodes.join(node, other);
    }
    /// Tries twice, because a node that is copying the queue rejects the handover.
    void hand_over(std::size_t to) {
        const cluster::NodeId heir(to + 1);
        for (int tries = 0; tries < 2 && queue().server != heir; ++tries) {
            nodes.node(queue().server.value() - 1).begin(HandOverShard{queue().home, heir});
            pass(3000);
        }
        ASSERT_EQ(queue().server, heir);
    }
    /// Expects each node to deliver both messages exactly once when it leads.
    void expect_them_everywhere() {
        pass(3000);
        const std::vector<Received> answers = client.take_all();
        ASSERT_FALSE(answers.empty());
        for (const Received& one : answers)
            EXPECT_TRUE(std::holds_alternative<amqp::BasicAck>(one.method));
        for (const std::size_t node : {2U, 1U, 0U}) {
            hand_over(node);
            SimClient& reader = nodes.client(node);
            reader.consume(1, "q");
            pass(1000);
            EXPECT_TRUE(reader.take_bodies() == (std::vector<Bytes>{body, "behind"})) << node;
            reader.send(1, amqp::ChannelClose{});
            pass(300);
        }
    }

    const Bytes body = large_body();
    SimCluster nodes{replicated()};
    SimClient& home = nodes.client(0);
    SimClient& client = nodes.client(1);
};

INSTANTIATE_TEST_SUITE_P(Entries, LargeReplicatedMessageTest, testing::Values(1, 4, 9));

TEST_P(LargeReplicatedMessageTest, AMemberCopiesTheQueueMeanwhile) {
    nodes.cut(2, 0);
    nodes.cut(2, 1);
    // The log is cut before this message begins.
    home.declare_queue(1, "other");
    for (int i = 0; i < 3; ++i) {
        home.publish(1, "", "other", Bytes(20'000, 'x'));
        pass(100);
    }
    const std::uint64_t before = status().last.value();
    begin_to_publish();
    // The leader gets only the replies of node 2, which needs a snapshot.
    nodes.mute(1, 0);
    join_others(2);
    for (int tick = 0; tick < 20 && !status(2).is_behind; ++tick) {
        nodes.node(0).clock().advance(Milliseconds{10});
        nodes.node(0).core().on_timer(nodes.node(0).clock().now());
        nodes.node(0).end_turn();
        run_until([&] { return status(2).is_behind; });
    }
    ASSERT_TRUE(status(2).is_behind);
    const std::uint64_t cut_at = status(2).snapshot.value();
    EXPECT_TRUE(cut_at <= before || cut_at > before + kEntriesOfPieces) << cut_at;
    nodes.unmute_all();
    expect_them_everywhere();
}

TEST_P(LargeReplicatedMessageTest, AMemberStartsAnewMeanwhile) {
    begin_to_publish();
    nodes.crash(2);
    join_others(2);
    expect_them_everywhere();
}

TEST_P(LargeReplicatedMessageTest, TheLeaderIsKilledMeanwhile) {
    begin_to_publish();
    nodes.crash(0);
    pass(2000);
    join_others(0);
    expect_them_everywhere();
}

TEST_P(LargeReplicatedMessageTest, TheLeaderHandsOverMeanwhile) {
    begin_to_publish();
    hand_over(2);
    expect_them_everywhere();
}

}  // namespace
}  // namespace lvt::broker
