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
    QueueComponents components;
    Queue& queue = components.declare("q");
    Consumer& one = components.consume(queue, 1);
    const Consumer& other = components.consume(queue, 2);
    for (const char* const body : {"1", "2", "3", "4"}) components.publish(queue, body);
    EXPECT_EQ(components.turn(), (Bodies{"1", "2", "3"}));
    EXPECT_EQ(one.unacked.count(), 1u);
    EXPECT_EQ(other.unacked.count(), 2u);
    components.settlement.settle(components.channel, settle(one, Outcome::ack, 0, 1));
    EXPECT_EQ(components.turn(), (Bodies{"4"}));
}

TEST(Dispatcher, ADurableQueueDeliversOnceTheJournalRecordsIt) {
    QueueComponents components(durable());
    Queue& queue = components.declare("q", {}, true);
    components.publish(queue, "m", true);
    components.consume(queue);
    components.dispatcher.run_all();
    EXPECT_TRUE(components.core.output.effects[0].empty());
    EXPECT_FALSE(components.dispatcher.may_deliver(queue));
    EXPECT_EQ(components.turn(), (Bodies{"m"}));
    EXPECT_TRUE(queue.record.delivering());
}

TEST(Dispatcher, PurgesReadyMessagesAndLeavesUnackedOnes) {
    QueueComponents components(durable());
    Queue& queue = components.declare("q", {}, true);
    components.consume(queue, 1);
    for (const char* const body : {"1", "2", "3"}) components.publish(queue, body, true);
    EXPECT_EQ(components.turn(), (Bodies{"1"}));
    EXPECT_EQ(components.dispatcher.purge(queue), 2u);
    EXPECT_TRUE(components.turn().empty());
    EXPECT_EQ(queue.record.count(), 1u);
    EXPECT_EQ(queue.unacked, 1u);
}

TEST(QueueLimits, ExpiredMessagesAreDeadLettered) {
    QueueComponents components;
    Queue& dead = components.declare("dead");
    Queue& queue = components.declare(
        "q",
        amqp::Table()
            .add_string("x-dead-letter-exchange", "")
            .add_string("x-dead-letter-routing-key", "dead"));
    components.publish(queue, "short", false, "10");
    components.publish(queue, "long", false, "1000");
    EXPECT_TRUE(components.turn().empty());
    components.pass(Milliseconds{20});
    EXPECT_EQ(components.queue_limits.next_timer(), Milliseconds{10});
    EXPECT_TRUE(components.queue_limits.run_timers().empty());
    EXPECT_TRUE(components.turn().empty());
    EXPECT_EQ(QueueComponents::ready(queue), (Bodies{"long"}));
    EXPECT_EQ(QueueComponents::ready(dead), (Bodies{"short"}));
}

TEST(MessageClock, AStepOfTheWallClockChangesNoTtl) {
    for (const Milliseconds step : {Milliseconds{3'600'000}, Milliseconds{-600'000}}) {
        SCOPED_TRACE(step.count());
        QueueComponents components;
        CoreContext& core = components.core;
        core.clock.set(core.now);
        Queue& queue = components.declare("q");
        components.publish(queue, "before", false, "5000");
        components.turn();
        components.pass(Milliseconds{1000});
        core.now.wall += step;
        components.publish(queue, "after", false, "5000");
        const auto ready_after = [&](int ms) {
            components.pass(Milliseconds{ms});
            EXPECT_TRUE(components.queue_limits.run_timers().empty());
            components.turn();
            EXPECT_TRUE(core.clock.differs(core.now));
            core.clock.reconcile(core.now, core.topology, components.log);
            return QueueComponents::ready(queue);
        };
        EXPECT_EQ(ready_after(3999), (Bodies{"before", "after"}));
        EXPECT_EQ(ready_after(1), (Bodies{"after"}));
        EXPECT_EQ(ready_after(1000), Bodies{});
        EXPECT_EQ(core.clock.at(core.now), core.now.wall);
    }
}

TEST(MessageClock, MessagesWithoutATtlDoNotKeepItFromTheWallClock) {
    QueueComponents components;
    CoreContext& core = components.core;
    core.clock.set(core.now);
    components.publish(components.declare("q"), "stays");
    components.turn();
    core.now.wall += Milliseconds{3'600'000};
    core.clock.reconcile(core.now, core.topology, components.log);
    EXPECT_EQ(core.clock.at(core.now), core.now.wall);
}

TEST(QueueLimits, AFullQueueDropsItsHeadOrRefuses) {
    QueueComponents components;
    Queue& drops = components.declare("drops", amqp::Table().add_long("x-max-length", 2));
    Queue& refuses = components.declare(
        "refuses",
        amqp::Table().add_long("x-max-length", 2).add_string("x-overflow", "reject-publish"));
    for (const char* const body : {"1", "2", "3"}) components.publish(drops, body);
    for (const char* const body : {"1", "2"}) components.publish(refuses, body);
    EXPECT_TRUE(components.turn().empty());
    EXPECT_EQ(QueueComponents::ready(drops), (Bodies{"2", "3"}));
    const MessagePtr next = MessageBuilder::build(components.core.pool, {"", "", "\0\0", 1}, "3");
    const std::vector<Queue*> both{&drops, &refuses};
    const Enqueued enqueued =
        components.enqueuer.enqueue(both, MessagePtr(next), Origin::publisher);
    EXPECT_EQ(enqueued.rejected_by, std::vector<Queue*>{&refuses});
    EXPECT_EQ(QueueComponents::ready(refuses), (Bodies{"1", "2"}));
    components.consume(refuses);
    EXPECT_FALSE(components.dispatcher.refuses(refuses, *next));
}

TEST(QueueLimits, ReportsAnUnusedQueue) {
    QueueComponents components;
    Queue& queue = components.declare("q", amqp::Table().add_long("x-expires", 100));
    components.pass(Milliseconds{60});
    components.queue_limits.touch(queue);
    components.pass(Milliseconds{60});
    EXPECT_TRUE(components.queue_limits.run_timers().empty());
    components.pass(Milliseconds{60});
    EXPECT_EQ(components.queue_limits.run_timers(), (std::vector<storage::QueueUid>{queue.uid}));
}

TEST(Requeue, ARequeuedMessageKeepsItsPosition) {
    QueueComponents components;
    Queue& queue = components.declare("q");
    Consumer& consumer = components.consume(queue, 2);
    for (const char* const body : {"1", "2", "3"}) components.publish(queue, body);
    EXPECT_EQ(components.turn(), (Bodies{"1", "2"}));
    (void)components.consumers.remove(consumer);
    components.settlement.settle(components.channel, settle(consumer, Outcome::requeue, 0, 2));
    EXPECT_EQ(QueueComponents::ready(queue), (Bodies{"1", "2", "3"}));
}

TEST(Requeue, APoisonMessageMovesBehindTheOthers) {
    CoreOptions options;
    options.poison_returns_max = 2;
    QueueComponents components(std::move(options));
    Queue& queue = components.declare("q");
    const Consumer& consumer = components.consume(queue, 1);
    for (const char* const body : {"bad", "good"}) components.publish(queue, body);
    for (DeliveryIndex at = 0; at < 2; ++at) {
        EXPECT_EQ(components.turn(), (Bodies{"bad"}));
        components.settlement.settle(components.channel, settle(consumer, Outcome::requeue, at, 1));
    }
    EXPECT_EQ(components.turn(), (Bodies{"good"}));
}

TEST(Requeue, ALimitOfDeliveriesEndsIt) {
    QueueComponents components;
    Queue& queue = components.declare("q", amqp::Table().add_long("x-delivery-limit", 1));
    const Consumer& consumer = components.consume(queue, 1);
    components.publish(queue, "bad");
    for (DeliveryIndex at = 0; at < 2; ++at) {
        EXPECT_EQ(components.turn(), (Bodies{"bad"}));
        components.settlement.settle(components.channel, settle(consumer, Outcome::requeue, at, 1));
    }
    EXPECT_TRUE(components.turn().empty());
    EXPECT_EQ(queue.order.ready(), 0u);
}

TEST(Requeue, TheConsumerTimeoutSparesWhatWaitsForAWorkerThatAdvances) {
    CoreOptions options;
    options.consumer_timeout = Milliseconds{50};
    QueueComponents components(std::move(options));
    Queue& queue = components.declare("q");
    Consumer& worker = components.consume(queue, 4);
    for (const char* const body : {"0", "1", "2", "3"}) components.publish(queue, body);
    components.turn();
    const auto ack_later = [&](DeliveryIndex index) {
        components.pass(Milliseconds{30});
        components.settlement.settle(components.channel, settle(worker, Outcome::ack, index, 1));
        EXPECT_TRUE(components.queue_limits.run_timers().empty());
        components.turn();
        return worker.unacked.is_overdue;
    };
    EXPECT_FALSE(ack_later(0));
    EXPECT_FALSE(ack_later(1));
    // The worker skips a message, whose time therefore runs out.
    EXPECT_FALSE(ack_later(3));
    components.pass(Milliseconds{20});
    EXPECT_TRUE(components.queue_limits.run_timers().empty());
    EXPECT_TRUE(worker.unacked.is_overdue);
}

TEST(Requeue, AnMqttSubscriberHasNoConsumerTimeout) {
    CoreOptions options;
    options.consumer_timeout = Milliseconds{50};
    QueueComponents components(std::move(options));
    Queue& queue = components.declare("mqtt-subscription-deviceqos1");
    const Consumer& device = components.consume(queue, 1);
    components.publish(queue, "m");
    EXPECT_EQ(components.turn(), (Bodies{"m"}));
    components.pass(Milliseconds{50});
    EXPECT_TRUE(components.queue_limits.run_timers().empty());
    EXPECT_FALSE(device.unacked.is_overdue);
}

TEST(QueueLimits, NoPolicyMakesTheDeliveriesOfAnMqttSessionFail) {
    QueueComponents components;
    Queue& queue = components.declare("mqtt-subscription-deviceqos1");
    queue.entry.policy.add_long("delivery-limit", 5).add_string("delayed-retry-type", "all");
    components.queue_limits.apply_settings(queue.entry);
    EXPECT_FALSE(queue.entry.settings.delivery_limit);
    EXPECT_EQ(queue.entry.settings.delayed_retry, DelayedRetry::disabled);
}

TEST(Consumers, SmallMessagesDoNotWaitForTheMemoryOfLargeOnes) {
    QueueComponents components;
    components.core.all_unacked.limit = 100'000;
    Queue& queue = components.declare("q");
    components.consume(queue, 1);
    components.publish(queue, Bytes(300'000, 'x'));
    EXPECT_EQ(components.turn().size(), 1u);
    components.consume(queue, 1);
    Queue& small = components.declare("small");
    Consumer& other = components.consume(small, 1);
    components.publish(small, "small");
    components.publish(queue, Bytes(300'000, 'x'));
    EXPECT_EQ(components.turn(), (Bodies{"small"}));
    components.settlement.settle(components.channel, settle(other, Outcome::ack, 0, 1));
    EXPECT_EQ(components.turn().size(), 0u);
}

TEST(Consumers, ALargeMessageFollowsAsSoonAsThePreviousOneIsSettled) {
    for (const Outcome outcome : {Outcome::ack, Outcome::discard}) {
        QueueComponents components;
        components.core.all_unacked.limit = 100'000;
        components.core.all_unacked.used = 200'000;
        Queue& queue = components.declare("q");
        Consumer& worker = components.consume(queue, 10);
        for (int i = 0; i < 2; ++i) components.publish(queue, Bytes(300'000, 'x'));
        EXPECT_EQ(components.turn().size(), 1u);
        components.settlement.settle(components.channel, settle(worker, outcome, 0, 1));
        EXPECT_EQ(components.turn().size(), 1u);
    }
}

TEST(Consumers, TheLongestWaitingConsumerResumesFirst) {
    QueueComponents components;
    Queue& queue = components.declare("q");
    components.channel.credit.limit = 1;
    Consumer& one = components.consume(queue);
    Consumer& other = components.consume(queue);
    for (const char* const body : {"1", "2", "3"}) components.publish(queue, body);
    EXPECT_EQ(components.turn(), (Bodies{"1"}));
    components.settlement.settle(components.channel, settle(one, Outcome::ack, 0, 1));
    EXPECT_EQ(components.turn(), (Bodies{"2"}));
    EXPECT_EQ(other.unacked.count(), 1u);
}

TEST(Paging, ExcessMessagesArePagedOutAndIn) {
    CoreOptions options = durable();
    options.resident_bytes_max = 20'000;
    QueueComponents components(std::move(options));
    Queue& queue = components.declare("q");
    for (int i = 0; i < 100; ++i) components.publish(queue, std::to_string(i) + Bytes(1000, '.'));
    components.paging.page_out_if_needed();
    EXPECT_GT(queue.order.absent_count(), 50u);
    std::map<storage::PageId, storage::Page> pages;
    const auto carry_out = [&] {
        for (StoreRequest& request : std::exchange(components.core.output.store, {})) {
            if (auto* const write = std::get_if<WritePageRequest>(&request)) {
                pages[write->id] = {write->id, std::move(write->bytes).take().join()};
            } else if (const auto* const take = std::get_if<TakePageRequest>(&request)) {
                EXPECT_EQ(
                    components.paging.on_page(load(components.core.pool, pages.at(take->id))),
                    std::vector{&queue});
            }
        }
    };
    carry_out();
    for (int i = 0; i < 100; ++i) {
        while (!queue.order.has_first()) {
            components.paging.read_ahead(queue);
            carry_out();
        }
        EXPECT_TRUE(queue.order.take()->message->body().starts_with(std::to_string(i) + '.'));
    }
    EXPECT_EQ(queue.order.ready(), 0u);
}

}  // namespace
}  // namespace lvt::broker
