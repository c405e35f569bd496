// Tests the window of consumers without a prefetch count, with simulated handlers of Scale.
#include "tests/broker/core/support/sim_broker.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace lvt::broker {
namespace {

constexpr Milliseconds kScaleTick{10};

/// Sets no prefetch count, works on ten messages in turn, and reconnects.
struct ScaleHandler {
    SimClient* client = nullptr;
    std::deque<std::uint64_t> tags;
    std::optional<Milliseconds> busy_for;
    int done = 0;
    int received = 0;

    void tick(SimBroker& broker, Milliseconds work) {
        if (client == nullptr) {
            client = &broker.connect();
            client->open_channel(1);
            client->consume(1, "commands");
        }
        receive();
        if (tags.empty()) return;
        busy_for = busy_for ? *busy_for + kScaleTick : Milliseconds{0};
        if (*busy_for < work) return;
        busy_for.reset();
        client->ack(1, tags.front());
        tags.pop_front();
        if (++done % 10 != 0) return;
        // The broker may refill the window before the close arrives.
        receive();
        std::exchange(client, nullptr)->call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
        tags.clear();
    }
    void receive() {
        for (const Received& one : client->take_all()) {
            tags.push_back(std::get<amqp::BasicDeliver>(one.method).delivery_tag);
            ++received;
        }
    }
};

/// The parameter is the time for one message, in milliseconds.
class ScaleWorkload : public testing::TestWithParam<int> {
protected:
    static constexpr int kBacklog = 3000;

    ScaleWorkload() {
        sender.open_channel(1);
        amqp::QueueDeclare commands{.queue = "commands", .durable = true};
        commands.arguments.add_int("x-delivery-limit", 5);
        sender.call<amqp::QueueDeclareOk>(1, commands);
        for (int number = 0; number < kBacklog; ++number) sender.publish(1, "", "commands", "job");
        broker.run();
    }
    int sum(int ScaleHandler::* count) const {
        int out = 0;
        for (const ScaleHandler& handler : handlers) out += handler.*count;
        return out;
    }
    /// Returns how far the number of ready messages has fallen below that of the unfinished ones.
    int work_until(int done) {
        int error = 0;
        while (sum(&ScaleHandler::done) < done) {
            for (ScaleHandler& handler : handlers) handler.tick(broker, Milliseconds{GetParam()});
            broker.advance(kScaleTick);
            const auto ready = static_cast<int>(broker.queue("commands").messages_ready);
            error = std::max(error, kBacklog - sum(&ScaleHandler::done) - ready);
        }
        return error;
    }

    SimBroker broker;
    SimClient& sender = broker.connect();
    std::array<ScaleHandler, 4> handlers;
};

TEST_P(ScaleWorkload, FourHandlersGetWhatTheyUse) {
    EXPECT_LE(work_until(40), 4 * 64);
    const int first_round = sum(&ScaleHandler::received);
    EXPECT_LE(work_until(160), 4 * 10);
    EXPECT_EQ(sum(&ScaleHandler::received) - first_round, 120);
    EXPECT_LE(sum(&ScaleHandler::received), 3 * 160);
    for (const ScaleHandler& handler : handlers) EXPECT_EQ(handler.done, 40);
    EXPECT_EQ(broker.queue("commands").messages_ready, kBacklog - 160);
}

TEST_P(ScaleWorkload, AClientStillGetsALargeBatchAfterThem) {
    work_until(40);
    sender.consume(1, "commands");
    std::size_t received = 0;
    const Milliseconds limit{2 * GetParam() + 2000};
    for (Milliseconds waited{0}; waited < limit; waited += kScaleTick) {
        broker.advance(kScaleTick);
        received += sender.take_bodies().size();
    }
    EXPECT_GE(received, 2000U);
}

TEST_P(ScaleWorkload, TimeDoesNotOpenTheWindowOfAConsumerThatAcksSteadily) {
    work_until(40);
    sender.consume(1, "commands");
    for (std::uint64_t tag = 1; tag <= 40; ++tag) {
        broker.advance(Milliseconds{GetParam()});
        // The quota of ten ends after one interval.
        if (tag == 11) broker.advance(Milliseconds{50});
        sender.ack(1, tag);
        sender.take_all();
        EXPECT_LE(broker.queue("commands").messages_unacknowledged, 16U);
    }
}

INSTANTIATE_TEST_SUITE_P(Speeds, ScaleWorkload, testing::Values(0, 300, 3000));

class SlowStartTest : public testing::Test {
protected:
    SlowStartTest() {
        sender.open_channel(1);
        sender.declare_queue(1, "commands");
    }
    void send(int count) {
        for (int number = 0; number < count; ++number) sender.publish(1, "", "commands", "job");
        broker.run();
    }
    SimClient& consumer() {
        SimClient& client = broker.connect();
        client.open_channel(1);
        client.consume(1, "commands");
        return client;
    }
    /// Takes messages until none has come for half a second, or it has a hundred.
    std::size_t collect(SimClient& client) {
        std::size_t count = client.take_bodies().size();
        for (Milliseconds idle{0}; idle < Milliseconds{500} && count < 100; idle += kScaleTick) {
            broker.advance(kScaleTick);
            const std::size_t more = client.take_bodies().size();
            if (more > 0) idle = {};
            count += more;
        }
        return count;
    }

    SimBroker broker;
    SimClient& sender = broker.connect();
};

TEST_F(SlowStartTest, ASlowMessageAmongQuickOnesDoesNotEmptyTheQueue) {
    send(3000);
    ScaleHandler handler;
    while (handler.done < 200) {
        handler.tick(broker, Milliseconds{handler.done % 13 == 4 ? 2500 : 50});
        broker.advance(kScaleTick);
    }
    EXPECT_LE(handler.received, 3 * handler.done);
}

TEST_F(SlowStartTest, TheWorkOnABatchDoesNotStarveTheNextOne) {
    send(2);
    SimClient& first = consumer();
    EXPECT_EQ(collect(first), 2U);
    send(1000);
    broker.advance(Milliseconds{1000});
    first.ack(1, 2, true);
    first.take_all();
    first.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    EXPECT_GE(collect(consumer()), 100U);
}

TEST_F(SlowStartTest, ATrickleDoesNotOpenTheWindow) {
    SimClient& worker = consumer();
    for (std::uint64_t tag = 1; tag <= 600; ++tag) {
        send(1);
        ASSERT_EQ(worker.take_bodies().size(), 1U);
        worker.ack(1, tag);
    }
    send(400);
    EXPECT_EQ(worker.take_bodies().size(), 8U);
}

TEST(DefaultPrefetch, OfAChannelEndsWithTheClientsOwnCount) {
    SimOptions options;
    options.core.default_prefetch = options.core.default_global_prefetch = 3;
    SimBroker broker(options);
    SimClient& client = broker.connect();
    client.open_channel(1);
    client.declare_queue(1, "q");
    for (int number = 0; number < 20; ++number) client.publish(1, "", "q", "job");
    client.call<amqp::BasicQosOk>(1, amqp::BasicQos{0, 5, false});
    client.consume(1, "q");
    EXPECT_EQ(client.take_bodies().size(), 5U);
}

TEST(DefaultPrefetch, AppliesUntilTheClientSetsItsOwn) {
    SimOptions options;
    options.core.default_prefetch = 3;
    SimBroker broker(options);
    SimClient& client = broker.connect();
    client.open_channel(1);
    client.declare_queue(1, "q");
    for (int number = 0; number < 20; ++number) client.publish(1, "", "q", "job");
    client.consume(1, "q");
    broker.advance(Milliseconds{5000});
    EXPECT_EQ(client.take_bodies().size(), 3U);
    client.call<amqp::BasicQosOk>(1, amqp::BasicQos{0, 5, false});
    client.consume(1, "q", false, "second");
    EXPECT_EQ(client.take_bodies().size(), 5U);
}

}  // namespace
}  // namespace lvt::broker
