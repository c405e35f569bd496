// Tests how often the members of a shard write the messages of many busy queues.
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

class ShardWritesTest : public RemoteQueueTest {
protected:
    static constexpr std::size_t kQueues = 10;
    static constexpr std::size_t kRounds = 60;
    static constexpr std::size_t kBodyBytes = 8000;
    static constexpr std::size_t kLogBytes = 20 * kQueues * kBodyBytes;

    static SimClusterOptions replicated() {
        SimClusterOptions out = options(3);
        out.shards = true;
        out.core.replicate = Replicate::durable;
        out.core.shard_log_bytes_max = kLogBytes;
        out.core.slow_start_window = 0;
        return out;
    }
    /// Publishes to each queue every 50 ms, and acknowledges each message `lag` rounds later.
    void run_load(std::size_t lag) {
        SimClient& client = nodes.client(0);
        for (const Bytes& name : names) {
            client.declare_queue(1, name);
            client.consume(1, name, false, name);
        }
        for (std::size_t round = 1; round <= kRounds; ++round) {
            if (round > lag) client.send(1, amqp::BasicAck{(round - lag) * kQueues, true});
            for (const Bytes& name : names) client.publish(1, "", name, Bytes(kBodyBytes, 'x'));
            nodes.run();
            nodes.advance(Milliseconds{50});
            for (const ShardStatus& shard : nodes.node(1).core().shard_status())
                EXPECT_LE(shard.log_bytes, kLogBytes);
        }
    }
    double writes_per_byte(std::size_t node) {
        return static_cast<double>(nodes.node(node).store().journal_bytes()) /
               (kRounds * kQueues * kBodyBytes);
    }

    const std::vector<Bytes> names = numbers(0, kQueues);
    SimCluster nodes{replicated()};
};

INSTANTIATE_TEST_SUITE_P(Modes, ShardWritesTest, remote_modes(), name_of_mode);

TEST_P(ShardWritesTest, MessagesAreWrittenOnceIfTheUnacknowledgedOnesFitIntoTheLog) {
    run_load(12);
    // Those of the first rounds are written twice, because nothing has been settled yet.
    for (std::size_t node = 0; node < 3; ++node) EXPECT_LT(writes_per_byte(node), 1.25) << node;
}

TEST_P(ShardWritesTest, SlowerConsumersCostWritesInsteadOfMemory) {
    run_load(30);
    EXPECT_GT(writes_per_byte(1), 1.6);
}

TEST_P(ShardWritesTest, DeferredMessagesSurviveACrashOfAllNodes) {
    run_load(12);
    for (std::size_t node = 0; node < 3; ++node) nodes.crash(node);
    for (std::size_t node = 0; node < 3; ++node) nodes.join(node, (node + 1) % 3);
    nodes.advance(Milliseconds{5000});
    SimClient& client = nodes.client(1);
    for (const Bytes& name : names) {
        std::size_t count = 0;
        while (client.get(1, name)) ++count;
        EXPECT_EQ(count, 12u) << name;
    }
}

}  // namespace
}  // namespace lvt::broker
