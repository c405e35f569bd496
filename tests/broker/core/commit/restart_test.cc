// Tests what a queue holds after a restart, case by case. restart_simulation_test.cc mixes them.
#include "tests/broker/core/support/sim_broker.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class Restart : public testing::Test {
protected:
    static SimOptions options() {
        SimOptions options;
        options.journal_bytes_max = 5000;
        return options;
    }

    SimClient& client() {
        SimClient& c = broker.connect();
        c.open_channel(1);
        return c;
    }

    static void declare(SimClient& c, ByteView name, const amqp::Table& arguments) {
        amqp::QueueDeclare declare;
        declare.queue = name;
        declare.durable = true;
        declare.arguments = arguments;
        c.call<amqp::QueueDeclareOk>(1, declare);
    }

    /// Moves all earlier messages from the journal to the store.
    void retire(SimClient& c) {
        c.declare_queue(1, "other");
        for (int i = 0; i < 20; ++i) {
            c.publish(1, "", "other", Bytes(1000, 'o'));
            broker.advance(Milliseconds{30});
        }
        ASSERT_GT(broker.store().cold_messages(), 0u);
    }

    std::uint64_t ready(ByteView queue) { return broker.queue(queue).messages_ready; }
    std::uint64_t body_bytes(ByteView queue) {
        const VirtualHost& vhost = *broker.core().topology().find_vhost("/");
        return vhost.find_queue(queue)->here->order.ready_body_bytes();
    }

    SimBroker broker{options()};
};

TEST_F(Restart, ALengthInBytesCountsTheBodiesOfStoredMessagesAlone) {
    SimClient& c = client();
    amqp::Table limit;
    limit.add_long("x-max-length-bytes", 10'000);
    declare(c, "q", limit);
    amqp::Table headers;
    headers.add_string("note", Bytes(500, 'n'));
    const Bytes properties =
        amqp::PropertiesBuilder().set_delivery_mode(2).set_headers(headers).build();
    for (int i = 0; i < 50; ++i) c.publish_with(1, "", "q", properties, Bytes(100, 'b'));
    retire(c);
    broker.crash();
    EXPECT_EQ(ready("q"), 50u);
    EXPECT_EQ(body_bytes("q"), 5000u);
    // The count is also right if messages were acknowledged after they reached the store.
    SimClient& taker = client();
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(taker.get(1, "q"));
    broker.advance(Milliseconds{300});
    broker.crash();
    EXPECT_EQ(ready("q"), 30u);
    EXPECT_EQ(body_bytes("q"), 3000u);
}

/// The earlier process may have ended before the store had reclaimed the space.
TEST_F(Restart, TheSpaceOfAnEmptyQueueIsReclaimed) {
    SimClient& c = client();
    retire(c);
    while (c.get(1, "other")) {
    }
    broker.advance(Milliseconds{300});
    std::vector<storage::Seq> floors;
    broker.on_turn = [&](const TurnOutput& output) {
        for (const StoreRequest& request : output.store)
            if (const auto* const reclaim = std::get_if<ReclaimRequest>(&request))
                floors.push_back(reclaim->floor);
    };
    broker.crash();
    broker.run();
    broker.on_turn = nullptr;
    ASSERT_FALSE(floors.empty());
    EXPECT_EQ(floors.front(), 21u);
}

TEST_F(Restart, TheConsumedPartOfABacklogIsReclaimed) {
    SimClient& c = client();
    retire(c);
    for (int i = 0; i < 15; ++i) ASSERT_TRUE(c.get(1, "other"));
    broker.advance(Milliseconds{300});
    std::vector<storage::Seq> floors;
    broker.on_turn = [&](const TurnOutput& output) {
        for (const StoreRequest& request : output.store)
            if (const auto* const reclaim = std::get_if<ReclaimRequest>(&request))
                floors.push_back(reclaim->floor);
    };
    broker.crash();
    broker.run();
    broker.on_turn = nullptr;
    EXPECT_EQ(floors, std::vector<storage::Seq>{16});
}

TEST_F(Restart, AQueueKeepsDeadLettersThatArriveDuringALimitCheck) {
    SimClient& c = client();
    amqp::Table refuses;
    refuses.add_long("x-message-ttl", 0);
    refuses.add_long("x-max-length", 1000);
    refuses.add_string("x-overflow", "reject-publish");
    refuses.add_string("x-dead-letter-exchange", "");
    refuses.add_string("x-dead-letter-routing-key", "q");
    c.declare_queue(1, "q");
    declare(c, "refuses", refuses);
    for (const char* const queue : {"q", "refuses"}) {
        amqp::QueueBind binding;
        binding.queue = queue;
        binding.exchange = "amq.fanout";
        c.call<amqp::QueueBindOk>(1, binding);
    }
    for (int i = 0; i < 10; ++i) c.publish(1, "amq.fanout", "", std::to_string(i));
    broker.advance(Milliseconds{300});
    EXPECT_EQ(ready("q"), 20u);
    broker.crash();
    EXPECT_EQ(ready("q"), 20u);
}

TEST_F(Restart, StoredMessagesExpireWithoutAConsumer) {
    SimClient& c = client();
    amqp::Table delays;
    delays.add_string("x-dead-letter-exchange", "");
    delays.add_string("x-dead-letter-routing-key", "work");
    declare(c, "wait", delays);
    c.declare_queue(1, "work");
    const Bytes properties = amqp::PropertiesBuilder()
                                 .set_delivery_mode(2)
                                 .set_text(amqp::property::kExpiration, "5000")
                                 .build();
    for (int i = 0; i < 100; ++i) c.publish_with(1, "", "wait", properties, Bytes(2000, 'm'));
    retire(c);
    broker.crash();
    EXPECT_EQ(ready("wait"), 100u);
    broker.advance(Milliseconds{6000});
    EXPECT_EQ(ready("wait"), 0u);
    EXPECT_EQ(ready("work"), 100u);
}

TEST_F(Restart, AMessageExpiresWhenTheOneInFrontOfItWasFetched) {
    SimClient& c = client();
    c.declare_queue(1, "q");
    c.publish(1, "", "q", "stays");
    const Bytes properties =
        amqp::PropertiesBuilder().set_text(amqp::property::kExpiration, "1000").build();
    c.publish_with(1, "", "q", properties, "goes");
    ASSERT_TRUE(c.get(1, "q"));
    broker.advance(Milliseconds{2000});
    EXPECT_EQ(ready("q"), 0u);
}

TEST_F(Restart, LargeBodiesLeaveNoPhantoms) {
    SimClient& c = client();
    c.declare_queue(1, "q");
    SimClient& taker = client();
    taker.consume(1, "q");
    for (int round = 0; round < 12; ++round) {
        c.publish(1, "", "q", Bytes(300'000, 'x'));
        broker.advance(Milliseconds{30});
        if (round % 3 == 2) taker.ack(1, static_cast<std::uint64_t>(round) + 1, true);
        // The store reclaims the space while the journal still has the message's entry.
        broker.advance(Milliseconds{300});
        const std::unique_ptr<SimBroker> killed = broker.twin(options());
        const std::uint64_t held = killed->queue("q").messages_ready;
        SimClient& other = killed->connect();
        other.open_channel(1);
        for (std::uint64_t left = held; left > 0; --left) ASSERT_TRUE(other.get(1, "q"));
        ASSERT_FALSE(other.get(1, "q"));
    }
}

TEST_F(Restart, WhatAConsumerWithoutAcksTookIsGoneAfterCloseOk) {
    SimClient& c = client();
    c.declare_queue(1, "q");
    for (int i = 0; i < 5; ++i) c.publish(1, "", "q", "m");
    broker.advance(Milliseconds{100});
    SimClient& taker = client();
    taker.consume(1, "q", true);
    EXPECT_EQ(taker.take_bodies().size(), 5u);
    taker.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    broker.crash();
    EXPECT_EQ(ready("q"), 0u);
}

}  // namespace
}  // namespace lvt::broker
