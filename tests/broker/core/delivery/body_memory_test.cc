#include "tests/broker/core/support/sim_broker.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

constexpr std::size_t kJobBytes = 100'000;

/// Has a queue "jobs" that dead-letters to a queue "dead".
class BodyMemory : public testing::Test {
protected:
    static SimOptions limits() {
        SimOptions options;
        options.core.slow_start_window = 0;
        options.core.unsynced_bytes_max = 2 * kJobBytes;
        options.core.unacked_bytes_max = 10 * kJobBytes;
        return options;
    }
    BodyMemory() {
        amqp::QueueDeclare jobs;
        jobs.queue = "jobs";
        jobs.durable = true;
        jobs.arguments.add_string("x-dead-letter-exchange", "");
        jobs.arguments.add_string("x-dead-letter-routing-key", "dead");
        boss.call<amqp::QueueDeclareOk>(1, jobs);
        boss.declare_queue(1, "dead");
    }
    SimClient& client() {
        SimClient& made = broker.connect();
        made.open_channel(1);
        return made;
    }
    SimClient& worker(ByteView queue, std::uint16_t prefetch) {
        SimClient& made = client();
        amqp::BasicQos qos;
        qos.prefetch_count = prefetch;
        made.call<amqp::BasicQosOk>(1, qos);
        made.consume(1, queue);
        return made;
    }
    void fill(ByteView queue, int count, std::size_t bytes = kJobBytes) {
        for (int i = 0; i < count; ++i) {
            boss.publish(1, "", queue, Bytes(bytes, 'j'));
            broker.advance(Milliseconds(30));
        }
    }
    /// Rejects deliveries until none comes, and returns their number.
    static std::uint64_t reject_all(SimClient& worker, bool requeues, std::uint64_t most) {
        std::uint64_t count = 0;
        for (auto got = worker.take_all(); !got.empty(); got = worker.take_all()) {
            for (const Received& one : got)
                worker.nack(
                    1, std::get<amqp::BasicDeliver>(one.method).delivery_tag, false, requeues);
            count += got.size();
            if (count >= most) break;
        }
        return count;
    }

    SimBroker broker{limits()};
    SimClient& boss = client();
};

TEST_F(BodyMemory, RejectionsWaitForTheJournal) {
    fill("jobs", 30);
    SimClient& rejecter = worker("jobs", 1);
    broker.run();
    broker.set_auto_sync(false);
    EXPECT_EQ(reject_all(rejecter, false, 100), 4U);
    broker.set_auto_sync(true);
    broker.advance(Milliseconds(30));
    for (int i = 0; i < 30; ++i) {
        reject_all(rejecter, false, 100);
        broker.advance(Milliseconds(30));
    }
    EXPECT_EQ(broker.queue("dead").messages_ready, 30U);
}

TEST_F(BodyMemory, ARequeueLoopWaitsForTheJournal) {
    fill("jobs", 2);
    SimClient& looper = worker("jobs", 1);
    broker.run();
    broker.set_auto_sync(false);
    // Every fifth requeue moves a message to the tail.
    EXPECT_EQ(reject_all(looper, true, 1000), 4U * 5);
}

TEST_F(BodyMemory, AGetWaitsForTheJournal) {
    fill("jobs", 5);
    for (int i = 0; i < 4; ++i) ASSERT_TRUE(boss.get(1, "jobs", false));
    broker.set_auto_sync(false);
    boss.nack(1, 4, true, false);
    amqp::BasicGet get;
    get.queue = "jobs";
    boss.send(1, get);
    EXPECT_TRUE(boss.take_all().empty());
    broker.set_auto_sync(true);
    boss.expect<amqp::BasicGetOk>();
}

TEST_F(BodyMemory, LargeDeliveriesStopAtTheLimitAndSmallOnesGoOn) {
    boss.declare_queue(1, "small");
    fill("jobs", 30);
    fill("small", 30, 100);
    SimClient& first = worker("jobs", 0);
    EXPECT_EQ(first.take_bodies().size(), 10U);
    SimClient& second = worker("jobs", 0);
    EXPECT_EQ(second.take_bodies().size(), 0U);
    EXPECT_EQ(worker("small", 0).take_bodies().size(), 16U);
    first.ack(1, 3, true);
    EXPECT_EQ(first.take_bodies().size() + second.take_bodies().size(), 3U);
}

}  // namespace
}  // namespace lvt::broker
