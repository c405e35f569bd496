// Tests the components of delivery/ without a Core.
#include "tests/broker/core/support/queue_components.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using Bodies = std::vector<Bytes>;

Settle settle(const Consumer& consumer, Outcome outcome, DeliveryIndex first, std::uint64_t count) {
    return {{}, {}, consumer.slot, outcome, first, count};
}

CoreOptions durable() {
    CoreOptions options;
    options.durable = true;
    return options;
}

TEST(Dispatcher, ConsumersTakeTurnsAsFarAsTheirWindowsGo) {
    QueueRooms rooms;
    Queue& queue = rooms.declare("q");
    Consumer& one = rooms.consume(queue, 1);
    const Consumer& other = rooms.consume(queue, 2);
    for (const char* const body : {"1", "2", "3", "4"}) rooms.publish(queue, body);
    EXPECT_EQ(rooms.turn(), (Bodies{"1", "2", "3"}));
    EXPECT_EQ(one.unacked.count(), 1u);
    EXPECT_EQ(other.unacked.count(), 2u);
    rooms.settlement.settle(rooms.channel, settle(one, Outcome::ack, 0, 1));
    EXPECT_EQ(rooms.turn(), (Bodies{"4"}));
}

TEST(Dispatcher, ADurableQueueHandsOutWhenTheJournalKnows) {
    QueueRooms rooms(durable());
    Queue& queue = rooms.declare("q", {}, true);
    rooms.publish(queue, "m", true);
    rooms.consume(queue);
    rooms.dispatcher.run_all();
    EXPECT_TRUE(rooms.core.output.effects[0].empty());
    EXPECT_FALSE(rooms.dispatcher.may_hand_out(queue));
    EXPECT_EQ(rooms.turn(), (Bodies{"m"}));
    EXPECT_TRUE(queue.record.delivering());
}

TEST(Dispatcher, PurgesWhatIsReadyAndLeavesWhatIsInHand) {
    QueueRooms rooms(durable());
    Queue& queue = rooms.declare("q", {}, true);
    rooms.consume(queue, 1);
    for (const char* const body : {"1", "2", "3"}) rooms.publish(queue, body, true);
    EXPECT_EQ(rooms.turn(), (Bodies{"1"}));
    EXPECT_EQ(rooms.dispatcher.purge(queue), 2u);
    EXPECT_TRUE(rooms.turn().empty());
    EXPECT_EQ(queue.record.count(), 1u);
    EXPECT_EQ(queue.unacked, 1u);
}

TEST(QueueLimits, WhatExpiresDiesInItsQueue) {
    QueueRooms rooms;
    Queue& dead = rooms.declare("dead");
    Queue& queue = rooms.declare(
        "q",
        amqp::Table()
            .add_string("x-dead-letter-exchange", "")
            .add_string("x-dead-letter-routing-key", "dead"));
    rooms.publish(queue, "short", false, "10");
    rooms.publish(queue, "long", false, "1000");
    EXPECT_TRUE(rooms.turn().empty());
    rooms.pass(Milliseconds{20});
    EXPECT_EQ(rooms.queue_limits.next_timer(), Milliseconds{10});
    EXPECT_TRUE(rooms.queue_limits.run_timers().empty());
    EXPECT_TRUE(rooms.turn().empty());
    EXPECT_EQ(QueueRooms::ready(queue), (Bodies{"long"}));
    EXPECT_EQ(QueueRooms::ready(dead), (Bodies{"short"}));
}

TEST(MessageClock, AStepOfTheWallClockChangesNoTtl) {
    for (const Milliseconds step : {Milliseconds{3'600'000}, Milliseconds{-600'000}}) {
        SCOPED_TRACE(step.count());
        QueueRooms rooms;
        CoreContext& core = rooms.core;
        core.clock.set(core.now);
        Queue& queue = rooms.declare("q");
        rooms.publish(queue, "before", false, "5000");
        rooms.turn();
        rooms.pass(Milliseconds{1000});
        core.now.wall += step;
        rooms.publish(queue, "after", false, "5000");
        const auto ready_after = [&](int ms) {
            rooms.pass(Milliseconds{ms});
            EXPECT_TRUE(rooms.queue_limits.run_timers().empty());
            rooms.turn();
            EXPECT_TRUE(core.clock.differs(core.now));
            core.clock.reconcile(core.now, core.topology, rooms.log);
            return QueueRooms::ready(queue);
        };
        EXPECT_EQ(ready_after(3999), (Bodies{"before", "after"}));
        EXPECT_EQ(ready_after(1), (Bodies{"after"}));
        EXPECT_EQ(ready_after(1000), Bodies{});
        EXPECT_EQ(core.clock.at(core.now), core.now.wall);
    }
}

TEST(MessageClock, MessagesWithoutATtlDoNotKeepItFromTheWallClock) {
    QueueRooms rooms;
    CoreContext& core = rooms.core;
    core.clock.set(core.now);
    rooms.publish(rooms.declare("q"), "stays");
    rooms.turn();
    core.now.wall += Milliseconds{3'600'000};
    core.clock.reconcile(core.now, core.topology, rooms.log);
    EXPECT_EQ(core.clock.at(core.now), core.now.wall);
}

TEST(QueueLimits, AFullQueueDropsItsHeadOrRefuses) {
    QueueRooms rooms;
    Queue& drops = rooms.declare("drops", amqp::Table().add_long("x-max-length", 2));
    Queue& refuses = rooms.declare(
        "refuses",
        amqp::Table().add_long("x-max-length", 2).add_string("x-overflow", "reject-publish"));
    for (const char* const body : {"1", "2", "3"}) rooms.publish(drops, body);
    for (const char* const body : {"1", "2"}) rooms.publish(refuses, body);
    EXPECT_TRUE(rooms.turn().empty());
    EXPECT_EQ(QueueRooms::ready(drops), (Bodies{"2", "3"}));
    const MessagePtr next = MessageBuilder::build(rooms.core.pool, {"", "", "\0\0", 1}, "3");
    const std::vector<Queue*> both{&drops, &refuses};
    const Enqueued enqueued = rooms.enqueuer.enqueue(both, MessagePtr(next), Origin::publisher);
    EXPECT_EQ(enqueued.rejected_by, std::vector<Queue*>{&refuses});
    EXPECT_EQ(QueueRooms::ready(refuses), (Bodies{"1", "2"}));
    rooms.consume(refuses);
    EXPECT_FALSE(rooms.dispatcher.refuses(refuses, *next));
}

TEST(QueueLimits, TellsWhichQueueNobodyUses) {
    QueueRooms rooms;
    Queue& queue = rooms.declare("q", amqp::Table().add_long("x-expires", 100));
    rooms.pass(Milliseconds{60});
    rooms.queue_limits.touch(queue);
    rooms.pass(Milliseconds{60});
    EXPECT_TRUE(rooms.queue_limits.run_timers().empty());
    rooms.pass(Milliseconds{60});
    EXPECT_EQ(rooms.queue_limits.run_timers(), (std::vector<storage::QueueUid>{queue.uid}));
}

TEST(Requeue, WhatComesBackStandsWhereItStood) {
    QueueRooms rooms;
    Queue& queue = rooms.declare("q");
    Consumer& consumer = rooms.consume(queue, 2);
    for (const char* const body : {"1", "2", "3"}) rooms.publish(queue, body);
    EXPECT_EQ(rooms.turn(), (Bodies{"1", "2"}));
    (void)rooms.consumers.remove(consumer);
    rooms.settlement.settle(rooms.channel, settle(consumer, Outcome::requeue, 0, 2));
    EXPECT_EQ(QueueRooms::ready(queue), (Bodies{"1", "2", "3"}));
}

TEST(Requeue, WhatFailsTooOftenMakesWay) {
    CoreOptions options;
    options.poison_returns_max = 2;
    QueueRooms rooms(std::move(options));
    Queue& queue = rooms.declare("q");
    const Consumer& consumer = rooms.consume(queue, 1);
    for (const char* const body : {"bad", "good"}) rooms.publish(queue, body);
    for (DeliveryIndex at = 0; at < 2; ++at) {
        EXPECT_EQ(rooms.turn(), (Bodies{"bad"}));
        rooms.settlement.settle(rooms.channel, settle(consumer, Outcome::requeue, at, 1));
    }
    EXPECT_EQ(rooms.turn(), (Bodies{"good"}));
}

TEST(Requeue, ALimitOfDeliveriesEndsIt) {
    QueueRooms rooms;
    Queue& queue = rooms.declare("q", amqp::Table().add_long("x-delivery-limit", 1));
    const Consumer& consumer = rooms.consume(queue, 1);
    rooms.publish(queue, "bad");
    for (DeliveryIndex at = 0; at < 2; ++at) {
        EXPECT_EQ(rooms.turn(), (Bodies{"bad"}));
        rooms.settlement.settle(rooms.channel, settle(consumer, Outcome::requeue, at, 1));
    }
    EXPECT_TRUE(rooms.turn().empty());
    EXPECT_EQ(queue.order.ready(), 0u);
}

TEST(Requeue, TakesBackWhatIsHeldTooLong) {
    CoreOptions options;
    options.consumer_timeout = Milliseconds{50};
    QueueRooms rooms(std::move(options));
    Queue& queue = rooms.declare("q");
    rooms.consume(queue, 1);
    rooms.publish(queue, "m");
    EXPECT_EQ(rooms.turn(), (Bodies{"m"}));
    rooms.pass(Milliseconds{50});
    EXPECT_TRUE(rooms.queue_limits.run_timers().empty());
    EXPECT_EQ(rooms.turn(), (Bodies{"m"}));
}

TEST(Consumers, TheOneThatWaitsLongestGoesOnFirst) {
    QueueRooms rooms;
    Queue& queue = rooms.declare("q");
    rooms.channel.credit.limit = 1;
    Consumer& one = rooms.consume(queue);
    Consumer& other = rooms.consume(queue);
    for (const char* const body : {"1", "2", "3"}) rooms.publish(queue, body);
    EXPECT_EQ(rooms.turn(), (Bodies{"1"}));
    rooms.settlement.settle(rooms.channel, settle(one, Outcome::ack, 0, 1));
    EXPECT_EQ(rooms.turn(), (Bodies{"2"}));
    EXPECT_EQ(other.unacked.count(), 1u);
}

TEST(Paging, WhatDoesNotFitGoesAndComesBack) {
    CoreOptions options = durable();
    options.resident_bytes_max = 20'000;
    QueueRooms rooms(std::move(options));
    Queue& queue = rooms.declare("q");
    for (int i = 0; i < 100; ++i) rooms.publish(queue, std::to_string(i) + Bytes(1000, '.'));
    rooms.paging.page_out_if_needed();
    EXPECT_GT(queue.order.absent_count(), 50u);
    std::map<storage::PageId, storage::Page> pages;
    const auto carry_out = [&] {
        for (StoreRequest& request : std::exchange(rooms.core.output.store, {})) {
            if (auto* const write = std::get_if<WritePageRequest>(&request)) {
                pages[write->id] = {write->id, std::move(write->bytes).take().join()};
            } else if (const auto* const take = std::get_if<TakePageRequest>(&request)) {
                EXPECT_EQ(
                    rooms.paging.on_page(load(rooms.core.pool, pages.extract(take->id).mapped())),
                    &queue);
            }
        }
    };
    carry_out();
    for (int i = 0; i < 100; ++i) {
        while (!queue.order.has_first()) {
            rooms.paging.read_ahead(queue);
            carry_out();
        }
        EXPECT_TRUE(queue.order.take()->message->body().starts_with(std::to_string(i) + '.'));
    }
    EXPECT_EQ(queue.order.ready(), 0u);
}

}  // namespace
}  // namespace lvt::broker
