// An ack never takes effect before the publishes that its connection has sent earlier.
#include "tests/broker/core/support/sim_broker.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <set>

namespace lvt::broker {
namespace {

constexpr std::uint16_t kResultChannel = 1;
constexpr std::uint16_t kJobChannel = 2;
/// It leaves no room for the results of workers.
constexpr AlarmState kFullAlarm{.memory = true};

/// A worker has got all jobs on one channel, and publishes their results on another. The tag of job
/// number n is n, and both the job and its result have the body "n".
struct OrderScene {
    explicit OrderScene(std::uint64_t jobs = 1, std::uint64_t seed = 1, std::size_t lanes = 0)
        : broker(options(seed, lanes)), worker(broker.connect()) {
        for (const std::uint16_t channel : {kResultChannel, kJobChannel})
            worker.open_channel(channel);
        for (const char* const name : {"jobs", "results"}) worker.declare_queue(kJobChannel, name);
        for (std::uint64_t job = 1; job <= jobs; ++job) {
            worker.publish(kJobChannel, "", "jobs", std::to_string(job));
            EXPECT_TRUE(worker.get(kJobChannel, "jobs", false));
        }
        broker.advance(Milliseconds{500});
    }

    static SimOptions options(std::uint64_t seed, std::size_t lanes) {
        SimOptions options;
        options.seed = seed;
        options.lanes = lanes;
        options.core.blocked_nack_after = Milliseconds{30'000};
        return options;
    }
    void set_alarm(AlarmState alarm) {
        broker.core().on_alarm(alarm, broker.clock().now());
        broker.end_turn();
    }
    /// Returns the counts of unacknowledged jobs, ready jobs and results, such as "100".
    std::string counts() {
        broker.run();
        const QueueListing jobs = broker.queue("jobs");
        return std::to_string(jobs.messages_unacknowledged) + std::to_string(jobs.messages_ready) +
               std::to_string(broker.queue("results").messages_ready);
    }

    SimBroker broker;
    SimClient& worker;
};

TEST(CommandOrder, AnAckWaitsForABlockedPublishOfAnotherChannel) {
    OrderScene scene;
    scene.set_alarm(kFullAlarm);
    scene.worker.publish(kResultChannel, "", "results", "1");
    scene.worker.ack(kJobChannel, 1);
    EXPECT_EQ(scene.counts(), "100");
    scene.set_alarm({});
    EXPECT_EQ(scene.counts(), "001");
}

TEST(CommandOrder, AnAckDoesNotWaitForALaterPublishOrAnotherConnection) {
    OrderScene scene;
    SimClient& other = scene.broker.connect();
    other.open_channel(1);
    scene.set_alarm(kFullAlarm);
    other.publish(1, "", "results", "other");
    other.expect<amqp::ConnectionBlocked>();
    scene.worker.send(kJobChannel, amqp::QueueDeclare{.queue = "slow", .durable = true});
    scene.worker.ack(kJobChannel, 1);
    scene.worker.publish(kResultChannel, "", "results", "later");
    EXPECT_EQ(scene.counts(), "000");
}

TEST(CommandOrder, ACloseRunsAnAckBehindThePublishOfAHigherChannel) {
    OrderScene scene;
    scene.worker.open_channel(3);
    scene.worker.send(3, amqp::QueueDeclare{.queue = "slow", .durable = true});
    scene.worker.publish(3, "", "results", "1");
    scene.worker.ack(kJobChannel, 1);
    scene.worker.send(0, amqp::ConnectionClose{});
    EXPECT_EQ(scene.counts(), "001");
    EXPECT_TRUE(
        std::holds_alternative<amqp::ConnectionCloseOk>(scene.worker.take_all().back().method));
}

TEST(CommandOrder, AcksBecomeRequeuesUntilTheClientHasAnsweredTheErrorOfAPublish) {
    OrderScene scene(2);
    scene.worker.publish(kResultChannel, "missing", "results", "1");
    EXPECT_EQ(scene.worker.expect<amqp::ChannelClose>().reply_code, 404);
    scene.worker.ack(kJobChannel, 1);
    EXPECT_EQ(scene.counts(), "110");
    scene.worker.send(kResultChannel, amqp::ChannelCloseOk{});
    scene.worker.ack(kJobChannel, 2);
    EXPECT_EQ(scene.counts(), "010");
}

TEST(CommandOrder, AChannelErrorMattersOnlyIfItDiscardsAPublish) {
    OrderScene scene(2);
    scene.worker.call<amqp::ChannelClose>(
        kResultChannel, amqp::QueueDeclare{.queue = "missing", .passive = true});
    scene.worker.ack(kJobChannel, 1);
    EXPECT_EQ(scene.counts(), "100");
    scene.worker.publish(kResultChannel, "", "results", "2");
    scene.worker.ack(kJobChannel, 2);
    EXPECT_EQ(scene.counts(), "010");
}

TEST(CommandOrder, ACommitBehindAFailedPublishAppliesNothing) {
    OrderScene scene;
    scene.worker.call<amqp::TxSelectOk>(kJobChannel, amqp::TxSelect{});
    scene.worker.publish(kResultChannel, "missing", "results", "1");
    scene.worker.expect<amqp::ChannelClose>();
    scene.worker.publish(kJobChannel, "", "results", "another");
    scene.worker.ack(kJobChannel, 1);
    EXPECT_EQ(scene.worker.call<amqp::ChannelClose>(kJobChannel, amqp::TxCommit{}).reply_code, 406);
    EXPECT_EQ(scene.counts(), "010");
}

TEST(CommandOrder, AnAckThatWasUnreadWhenAnAlarmNackedItsResultBecomesARequeue) {
    OrderScene scene(2);
    scene.worker.call<amqp::ConfirmSelectOk>(kResultChannel, amqp::ConfirmSelect{});
    scene.set_alarm(kFullAlarm);
    scene.worker.publish(kResultChannel, "", "results", "1");
    scene.worker.expect<amqp::ConnectionBlocked>();
    scene.worker.ack(kJobChannel, 1);
    scene.broker.advance(Milliseconds{31'000});
    EXPECT_EQ(scene.counts(), "110");
    scene.worker.ack(kJobChannel, 2);
    EXPECT_EQ(scene.counts(), "010");
}

TEST(CommandOrder, AFullQueuesRefusalLeavesTheAckAlone) {
    OrderScene scene;
    amqp::QueueDeclare full{.queue = "full"};
    full.arguments.add_long("x-max-length", 0);
    full.arguments.add_string("x-overflow", "reject-publish");
    scene.worker.call<amqp::QueueDeclareOk>(kResultChannel, full);
    scene.worker.publish(kResultChannel, "", "full", "1");
    scene.worker.ack(kJobChannel, 1);
    EXPECT_EQ(scene.counts(), "000");
}

/// Sends the result and the verdict of each job without reading any reply, amid random trouble.
/// Returns false if that trouble has included an error.
bool work_blindly(OrderScene& scene, std::uint64_t jobs, std::mt19937_64& random) {
    const auto one_in = [&random](unsigned count) { return random() % count == 0; };
    SimClient& worker = scene.worker;
    std::set<std::uint16_t> transactional;
    for (const std::uint16_t channel : {3, 4}) worker.open_channel(channel);
    for (std::uint16_t channel = 1; channel <= 4; ++channel) {
        if (one_in(4)) {
            transactional.insert(channel);
            worker.call<amqp::TxSelectOk>(channel, amqp::TxSelect{});
        } else if (one_in(2)) {
            worker.call<amqp::ConfirmSelectOk>(channel, amqp::ConfirmSelect{});
        }
    }
    const bool has_errors = one_in(2);
    const auto any_channel = [&random] { return static_cast<std::uint16_t>(1 + random() % 4); };
    for (std::uint64_t job = 1; job <= jobs; ++job) {
        const Bytes body = std::to_string(job);
        if (one_in(4)) scene.set_alarm(one_in(2) ? kFullAlarm : AlarmState{});
        if (one_in(2))
            worker.send(any_channel(), amqp::QueueDeclare{.queue = "slow" + body, .durable = true});
        if (has_errors && one_in(12))
            worker.send(any_channel(), amqp::QueueDeclare{.queue = "missing", .passive = true});
        if (has_errors && one_in(24)) worker.ack(any_channel(), jobs + 1);
        const std::uint16_t channel = any_channel();
        worker.publish(channel, has_errors && one_in(12) ? "missing" : "", "results", body);
        if (transactional.contains(channel)) worker.send(channel, amqp::TxCommit{});
        if (one_in(3)) scene.broker.run(static_cast<int>(random() % 8));
        one_in(4) ? worker.nack(kJobChannel, job, false, false) : worker.ack(kJobChannel, job);
        if (transactional.contains(kJobChannel)) worker.send(kJobChannel, amqp::TxCommit{});
        if (one_in(3)) scene.broker.run(static_cast<int>(random() % 16));
        if (has_errors && one_in(16)) scene.broker.advance(Milliseconds{31'000});
    }
    return !has_errors;
}

TEST(CommandOrder, NoHistoryLosesBothAJobAndItsResult) {
    constexpr std::uint64_t kJobs = 9;
    for (const std::uint64_t seed : storage::seeds(200)) {
        SCOPED_TRACE("LEVERET_SEED=" + std::to_string(seed));
        std::mt19937_64 random(seed);
        OrderScene scene(kJobs, seed, random() % 3);
        const bool is_faultless = work_blindly(scene, kJobs, random);
        const std::uint64_t ending = random() % 5;
        if (ending == 0) scene.set_alarm({});
        if (ending == 1) scene.worker.send(0, amqp::ConnectionClose{});
        if (ending == 2) scene.worker.drop();
        scene.broker.advance(Milliseconds{random() % 500});
        // Every wait ends, and no ack is turned into a requeue without a cause.
        if (ending == 0 && is_faultless) {
            EXPECT_EQ(scene.counts(), "009");
        }
        ending == 3 ? scene.broker.crash() : scene.broker.restart();

        SimClient& reader = scene.broker.connect();
        reader.open_channel(1);
        std::set<Bytes> kept;
        for (const char* const queue : {"jobs", "results"})
            while (const auto message = reader.get(1, queue)) kept.insert(message->body);
        ASSERT_EQ(kept.size(), kJobs);
    }
}

}  // namespace
}  // namespace lvt::broker
