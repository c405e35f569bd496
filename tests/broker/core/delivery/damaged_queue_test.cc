// Queues whose stored messages cannot be read, and backlogs that the store has taken over.
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/sim_broker.h"
#include "tests/broker/core/support/stored_damage.h"

#include <gtest/gtest.h>

#include <numeric>
#include <string>
#include <vector>

namespace lvt::broker {
namespace {

class StoredBacklog : public testing::Test {
protected:
    static SimOptions options() {
        SimOptions options;
        options.core.resident_bytes_max = 1024 * 1024;
        return options;
    }
    SimClient& client() {
        SimClient& client = broker.connect();
        client.open_channel(1);
        return client;
    }
    void fill(ByteView name, int from, int to, int transient = -1) {
        SimClient& publisher = client();
        publisher.declare_queue(1, name);
        for (int i = from; i < to; ++i) {
            publisher.publish(1, "", name, std::to_string(i) + Bytes(1000, ' '), i != transient);
            if (i % 100 == 0) broker.advance(Milliseconds{20});
        }
        for (int i = 0; i < 20; ++i) broker.advance(Milliseconds{20});
    }
    void retire() {
        broker.store().retire_early();
        broker.advance(Milliseconds{20});
    }
    static void append_numbers(SimClient& consumer, std::vector<int>& numbers) {
        for (const Bytes& body : consumer.take_bodies()) numbers.push_back(std::stoi(body));
    }
    static std::vector<int> numbers_below(std::size_t end) {
        std::vector<int> numbers(end);
        std::iota(numbers.begin(), numbers.end(), 0);
        return numbers;
    }
    std::vector<int> drain(ByteView name) {
        SimClient& consumer = client();
        consumer.consume(1, name, true);
        std::vector<int> numbers;
        append_numbers(consumer, numbers);
        return numbers;
    }
    const Queue& queue(ByteView name) {
        return *broker.core().topology().find_vhost("/")->find_queue(name)->here;
    }

    SimBroker broker{options()};
};

TEST_F(StoredBacklog, PersistentMessagesNeverReachTheScratchFile) {
    for (int round = 0; round < 2; ++round) {
        fill("q", round * 4000, (round + 1) * 4000);
        EXPECT_EQ(broker.store().pages(), 0u);
        retire();
    }
    EXPECT_EQ(broker.queue("q").messages_ready, 8000u);
    EXPECT_EQ(drain("q"), numbers_below(8000));
    EXPECT_EQ(queue("q").order.ready_body_bytes(), 0u);
}

TEST_F(StoredBacklog, OneTransientMessageTakesOneBlockOfTheScratchFile) {
    fill("q", 0, 6000, 3000);
    retire();
    EXPECT_EQ(broker.store().pages(), 1u);
    EXPECT_EQ(drain("q"), numbers_below(6000));
}

TEST_F(StoredBacklog, APurgeFailsUntilARetryBehindTheDamageCanBeRead) {
    amqp::Table retry;
    retry.add_string("delayed-retry-type", "returned").add_long("delayed-retry-min", 60'000);
    broker.administer(ChangeDefinitions{{PutPolicy{"/", "p", false, "q", "all", 0, retry}}, {}});
    fill("q", 0, 3000);
    SimClient& worker = client();
    for (int i = 0; i < 2500; ++i) ASSERT_TRUE(worker.get(1, "q", false));
    worker.nack(1, 2500, false, true);
    broker.advance(Milliseconds{500});
    retire();
    damage_message(broker.store(), 2001, StoredDamage::missing);
    broker.restart();
    ASSERT_TRUE(queue("q").is_damaged());

    EXPECT_EQ(client().call<amqp::ChannelClose>(1, amqp::QueuePurge{.queue = "q"}).reply_code, 406);
    EXPECT_EQ(broker.administer(PurgeQueue{"/", "q"}).outcome, AdminOutcome::invalid);
    EXPECT_EQ(broker.administer(DiscardDamaged{queue("q").uid}).count, 1u);
    EXPECT_EQ(broker.administer(PurgeQueue{"/", "q"}).count, 2998u);
    broker.advance(Milliseconds{61'000});
    EXPECT_EQ(drain("q"), std::vector{2499});
}

class DamagedQueue : public StoredBacklog, public testing::WithParamInterface<StoredDamage> {
protected:
    /// The message with the body 2000 is unreadable.
    DamagedQueue() {
        fill("q", 0, 3000);
        fill("other", 0, 10);
        retire();
        broker.restart();
        damage_message(broker.store(), 2001, GetParam());
    }
};

INSTANTIATE_TEST_SUITE_P(
    Causes, DamagedQueue,
    testing::Values(StoredDamage::table, StoredDamage::missing, StoredDamage::undecodable));

TEST_P(DamagedQueue, StopsAloneAndResumesWithoutTheDiscardedMessage) {
    SimClient& consumer = client();
    consumer.consume(1, "q", true);
    std::vector<int> numbers;
    append_numbers(consumer, numbers);
    EXPECT_LE(numbers.size(), 2000u);
    EXPECT_TRUE(queue("q").is_damaged());
    EXPECT_TRUE(broker.core().findings().damaged_queues.contains(queue("q").uid));
    EXPECT_EQ(drain("other"), numbers_below(10));
    fill("q", 3000, 3010);

    if (GetParam() == StoredDamage::table) {
        EXPECT_EQ(
            broker.administer(DiscardDamaged{queue("q").uid}).outcome, AdminOutcome::unavailable);
        damage_message(broker.store(), 2001, StoredDamage::missing);
    }
    EXPECT_EQ(broker.administer(DiscardDamaged{queue("q").uid}).count, 1u);
    append_numbers(consumer, numbers);
    std::vector<int> expected = numbers_below(3010);
    std::erase(expected, 2000);
    EXPECT_EQ(numbers, expected);
    EXPECT_FALSE(queue("q").is_damaged());
    broker.restart();
    EXPECT_EQ(broker.queue("q").messages_ready, 0u);
}

TEST_P(DamagedQueue, RejectsAGetAndKeepsTheMessageAcrossARestart) {
    const std::size_t delivered = drain("q").size();
    SimClient& getter = client();
    amqp::BasicGet get;
    get.queue = "q";
    EXPECT_EQ(getter.call<amqp::ChannelClose>(1, get).reply_code, 406);
    broker.restart();
    broker.store().alter_reads = nullptr;
    EXPECT_EQ(delivered + drain("q").size(), 3000u);
}

}  // namespace
}  // namespace lvt::broker
