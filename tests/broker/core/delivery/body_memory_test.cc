#include "tests/broker/core/support/sim_broker.h"
#include "tests/storage/seeds.h"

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
        options.core.message_bytes_max = 20 * kJobBytes;
        options.core.resident_bytes_max = 4 * kJobBytes;
        options.journal_bytes_max = 10 * kJobBytes;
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

    void set_alarm(bool spares_workers) {
        broker.core().on_alarm(
            {.memory = true, .spares_workers = spares_workers}, broker.clock().now());
        broker.end_turn();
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

TEST_F(BodyMemory, AWorkerFinishesItsJobsDuringAnAlarm) {
    fill("jobs", 20, 1'000);
    SimClient& fair = worker("jobs", 5);
    broker.run();
    set_alarm(true);
    boss.publish(1, "", "jobs", "more");
    boss.expect<amqp::ConnectionBlocked>();
    for (std::uint64_t tag = 5; tag <= 20; tag += 5) {
        ASSERT_EQ(fair.take_bodies().size(), 5U);
        for (int i = 0; i < 5; ++i) fair.publish(1, "", "dead", Bytes(1'000, 'r'));
        fair.ack(1, tag, true);
    }
    EXPECT_TRUE(fair.take_all().empty());
    EXPECT_EQ(broker.queue("dead").messages_ready, 20U);
    EXPECT_EQ(broker.queue("jobs").messages_unacknowledged, 0U);
    fair.publish(1, "", "dead", "no job is left for this");
    fair.expect<amqp::ConnectionBlocked>();
}

TEST_F(BodyMemory, ABlockedResultPassesWithRoomAndAJob) {
    fill("jobs", 2, 1'000);
    SimClient& eager = worker("jobs", 1);
    broker.run();
    set_alarm(false);
    eager.publish(1, "", "dead", Bytes(1'000, 'r'));
    eager.ack(1, 1);
    broker.run();
    EXPECT_EQ(broker.queue("dead").messages_ready, 0U);
    set_alarm(true);
    broker.run();
    EXPECT_EQ(broker.queue("dead").messages_ready, 1U);
    EXPECT_EQ(broker.queue("jobs").messages_ready, 0U);
}

TEST_F(BodyMemory, ADiskAlarmBlocksOnlyAResultThatIsLargerThanItsJob) {
    fill("jobs", 2, 1'000);
    SimClient& growing = worker("jobs", 1);
    broker.run();
    broker.core().on_alarm({.disk = true}, broker.clock().now());
    for (std::uint64_t tag = 1; tag <= 2; ++tag) {
        growing.publish(1, "", "dead", Bytes(999 + tag, 'r'));
        growing.ack(1, tag);
        broker.run();
    }
    EXPECT_EQ(broker.queue("dead").messages_ready, 1U);
    EXPECT_EQ(broker.queue("jobs").messages_unacknowledged, 1U);
}

TEST_F(BodyMemory, AResultBeforeItsJobPassesWithTheNextDelivery) {
    fill("jobs", 1, 1'000);
    ASSERT_TRUE(boss.get(1, "jobs", false));
    SimClient& early = worker("jobs", 1);
    set_alarm(true);
    early.publish(1, "", "dead", "result");
    early.expect<amqp::ConnectionBlocked>();
    boss.nack(1, 1, false, true);
    broker.run();
    EXPECT_EQ(broker.queue("dead").messages_ready, 1U);
}

/// Workers settle stored backlogs of large messages at random, and the disk hangs now and then.
class BodyHistory {
public:
    explicit BodyHistory(std::uint64_t seed) : random_(seed) {
        SimClient& boss = broker_.connect();
        boss.open_channel(1);
        boss.declare_queue(1, "dead");
        for (int i = 0; i < kQueues; ++i) {
            amqp::QueueDeclare jobs;
            jobs.queue = std::to_string(i);
            jobs.durable = true;
            jobs.arguments.add_string("x-dead-letter-exchange", "");
            jobs.arguments.add_string("x-dead-letter-routing-key", "dead");
            boss.call<amqp::QueueDeclareOk>(1, jobs);
            for (int count = 0; count < kJobs; ++count) {
                boss.publish(1, "", jobs.queue, Bytes(kBytes - random_() % 10'000, 'j'));
                broker_.advance(Milliseconds(30));
            }
        }
        broker_.restart();
        broker_.on_turn = [this](const TurnOutput&) { check(); };
        for (int i = 0; i < kQueues; ++i) {
            SimClient& client = *workers_.emplace_back(&broker_.connect()).client;
            client.open_channel(1);
            client.consume(1, std::to_string(i));
        }
    }

    /// Returns the number of jobs that were acknowledged or rejected.
    int play() {
        for (int step = 0; step < 300; ++step) {
            if (random_() % 30 == 0) broker_.set_auto_sync(random_() % 2 == 0);
            settle_one(workers_[random_() % workers_.size()], random_() % 4);
        }
        broker_.set_auto_sync(true);
        for (int round = 0; round < 200 && finished_ < kQueues * kJobs; ++round)
            for (Worker& worker : workers_) settle_one(worker, 0);
        return finished_;
    }

    static constexpr int kQueues = 24;
    static constexpr int kJobs = 3;

private:
    static constexpr std::uint64_t kBytes = 1'100'000;
    static constexpr std::uint64_t kLimitBytes = 8 * kBytes;

    struct Worker {
        SimClient* client = nullptr;
        std::deque<std::uint64_t> tags = {};
    };

    static SimOptions limits() {
        SimOptions options;
        options.core.poison_returns_max = 1;
        options.core.unsynced_bytes_max = kBytes;
        options.core.resident_bytes_max = kBytes;
        options.core.unacked_bytes_max = kLimitBytes / 2;
        options.core.message_bytes_max = kLimitBytes;
        options.journal_bytes_max = kBytes;
        return options;
    }
    void check() {
        // Chunks, and the original of a copy that is being made, come on top of the limit.
        EXPECT_LE(*broker_.core().message_gauge(), kLimitBytes + kBytes);
        EXPECT_LE(broker_.core().incoming_bytes().unsynced, kLimitBytes + kBytes);
    }
    void settle_one(Worker& worker, std::uint64_t outcome) {
        broker_.advance(Milliseconds(30));
        for (const Received& one : worker.client->poll())
            worker.tags.push_back(std::get<amqp::BasicDeliver>(one.method).delivery_tag);
        if (worker.tags.empty()) return;
        const std::uint64_t tag = worker.tags.front();
        worker.tags.pop_front();
        const bool requeues = outcome > 1;
        outcome == 0 ? worker.client->ack(1, tag) : worker.client->nack(1, tag, false, requeues);
        finished_ += requeues ? 0 : 1;
    }

    std::mt19937_64 random_;
    SimBroker broker_{limits()};
    std::vector<Worker> workers_;
    int finished_ = 0;
};

TEST(BodyMemoryProperty, MessagesStayWithinTheLimitAndAllAreDelivered) {
    for (const std::uint64_t seed : storage::seeds(2)) {
        SCOPED_TRACE(seed);
        EXPECT_EQ(BodyHistory(seed).play(), BodyHistory::kQueues * BodyHistory::kJobs);
    }
}

}  // namespace
}  // namespace lvt::broker
