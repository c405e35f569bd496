// What a program learns about its commits, publishes and deliveries.
#include "broker/client/ack_order.h"
#include "broker/client/channel.h"
#include "tests/broker/client/site.h"

#include <gtest/gtest.h>

#include <atomic>
#include <deque>
#include <future>

namespace leveret::test {
namespace {

using namespace std::chrono_literals;

Table rejecting_beyond(int length) {
    return {{"x-max-length", length}, {"x-overflow", "reject-publish"}};
}

Result<void> move_job(Client& client, Delivery job, const std::vector<std::string>& targets) {
    Transaction move = client.transaction();
    for (const std::string& target : targets) move.publish({"", target, std::string(job.body())});
    move.ack(std::move(job));
    return move.commit();
}

TEST(Commits, ApplyNothingIfAQueueIsFull) {
    Site site(Place::in_process_with_lanes);
    Collector<Delivery> jobs;
    Client client = site.connect();
    for (const char* const name : {"jobs", "roomy"}) client.declare_queue(name).value();
    client.declare_queue("small", {.arguments = rejecting_beyond(1)}).value();
    const Consumer worker =
        client.consume("jobs", {.transactional = true, .retry_delay = 0ms}, jobs.sink()).value();
    client.publish({"", "jobs"}).value();
    EXPECT_EQ(
        code_of(move_job(client, jobs.take(), {"roomy", "small", "small"})), ErrorCode::nacked);
    EXPECT_TRUE(move_job(client, jobs.take(), {"roomy", "small"}));
    client.publish({"", "jobs", "second"}).value();
    EXPECT_EQ(code_of(move_job(client, jobs.take(), {"roomy", "small"})), ErrorCode::nacked);
    EXPECT_EQ(jobs.take().body(), "second");
    EXPECT_EQ(client.queue_info("roomy").value().messages, 1u);
    EXPECT_EQ(client.queue_info("small").value().messages, 1u);
}

TEST(Commits, ApplyNothingIfTheJobHasTimedOut) {
    Site site(Place::in_process_with_lanes);
    Collector<Delivery> jobs;
    Client client = site.connect();
    client.declare_queue("jobs", {.arguments = {{"x-consumer-timeout", 10}}}).value();
    client.declare_queue("results").value();
    const Consumer worker = client.consume("jobs", {.transactional = true}, jobs.sink()).value();
    client.publish({"", "jobs"}).value();
    Delivery overdue = jobs.take();
    while (client.queue_info("jobs").value().consumers > 0) continue;
    // The consumer gets nothing more while the program holds that job.
    const auto end = std::chrono::steady_clock::now() + 300ms;
    while (std::chrono::steady_clock::now() < end)
        ASSERT_EQ(client.queue_info("jobs").value().consumers, 0u);
    EXPECT_FALSE(move_job(client, std::move(overdue), {"results"}));
    EXPECT_EQ(client.queue_info("results").value().messages, 0u);
    EXPECT_TRUE(jobs.take().redelivered());
}

TEST(Deliveries, APublishersHeaderChangesNoCountOfAttempts) {
    for (const Place place : {Place::in_process_with_lanes, Place::network}) {
        Site site(place);
        Client client = site.connect();
        client.declare_queue("plain").value();
        client.declare_queue("counting", {.arguments = {{"x-delivery-limit", -1}}}).value();
        for (const char* const queue : {"plain", "counting"}) {
            Collector<Delivery> jobs;
            const Consumer worker = client.consume(queue, {}, jobs.sink()).value();
            client.publish({"", queue, "job", {.headers = {{"x-delivery-count", 40}}}}).value();
            for (std::uint32_t attempt = 1; attempt <= 3; ++attempt) {
                Delivery job = jobs.take();
                EXPECT_EQ(job.attempts(), attempt) << queue;
                attempt < 3 ? job.requeue() : job.ack();
            }
        }
    }
}

TEST(Commits, KeepTheOtherDeliveriesIfAnExchangeIsMissing) {
    for (const Place place : {Place::in_process_with_lanes, Place::network}) {
        Site site(place);
        Collector<Delivery> jobs;
        Client client = site.connect();
        client.declare_queue("jobs").value();
        const Consumer worker =
            client.consume("jobs", {.transactional = true}, jobs.sink()).value();
        for (const char* const body : {"bad", "good"}) client.publish({"", "jobs", body}).value();
        Transaction bad = client.transaction();
        bad.publish({"missing", "key"});
        bad.ack(jobs.take());
        Delivery good = jobs.take();
        EXPECT_EQ(code_of(bad.commit()), ErrorCode::not_found);
        EXPECT_TRUE(move_job(client, std::move(good), {"jobs"}));
    }
}

TEST(Commits, KeepTheOtherDeliveriesIfAPublishIsRefused) {
    Site site(Place::in_process_with_lanes);
    Collector<Delivery> jobs;
    Client client = site.connect();
    client.declare_exchange("inner", {.internal = true}).value();
    client.declare_queue("jobs").value();
    const Consumer worker =
        client.consume("jobs", {.transactional = true, .retry_delay = 0ms}, jobs.sink()).value();
    for (const char* const body : {"bad", "good"}) client.publish({"", "jobs", body}).value();
    Transaction bad = client.transaction();
    bad.publish({"", "jobs", "result"});
    bad.publish({"inner", "key"});
    bad.ack(jobs.take());
    Delivery prefetched = jobs.take();
    EXPECT_EQ(code_of(bad.commit()), ErrorCode::access_refused);
    Delivery again = jobs.take();
    EXPECT_EQ(again.body(), "bad");
    EXPECT_TRUE(move_job(client, std::move(prefetched), {"jobs"}));
    EXPECT_NE(jobs.take().body(), "result");
}

TEST(Commits, ApplyWhollyIfAConsumerTakesOnlyAPart) {
    Site site(Place::in_process_with_lanes);
    Collector<Delivery> results;
    Client client = site.connect();
    client.declare_queue("small", {.arguments = rejecting_beyond(2)}).value();
    const Consumer reader = client.consume("small", {.prefetch = 1}, results.sink()).value();
    Transaction transaction = client.transaction();
    for (int i = 0; i < 5; ++i) transaction.publish({"", "small"});
    EXPECT_TRUE(transaction.commit());
    EXPECT_EQ(code_of(client.publish({"", "small"})), ErrorCode::nacked);
    for (int i = 0; i < 5; ++i) results.take().ack();
}

TEST(Commits, ApplyNothingForAnUnroutableMessage) {
    Site site(Place::in_process_with_lanes);
    Collector<Delivery> jobs;
    Client client = site.connect();
    for (const char* const name : {"jobs", "next"}) client.declare_queue(name).value();
    const Consumer worker =
        client.consume("jobs", {.transactional = true, .retry_delay = 0ms}, jobs.sink()).value();
    client.publish({"", "jobs"}).value();
    EXPECT_EQ(code_of(move_job(client, jobs.take(), {"next", "nowhere"})), ErrorCode::nacked);
    EXPECT_TRUE(move_job(client, jobs.take(), {"next"}));
    EXPECT_EQ(client.queue_info("next").value().messages, 1u);
}

TEST(AckOrder, ReleasesAnAckWhenTheEarlierMessagesOfItsThreadHaveResults) {
    const std::thread::id own = std::this_thread::get_id();
    const std::thread::id other;
    lvt::api::AckOrder order;
    std::string released;
    const auto note = [&released](bool has_lost) { released += has_lost ? 'r' : 'a'; };
    order.on_publish(other, 1);
    EXPECT_FALSE(order.must_wait(own));
    for (const std::uint64_t id : {2, 3}) {
        order.on_publish(own, id);
        order.wait(own, note);
    }
    order.wait(own, note);
    order.on_publish(own, 4);
    order.on_result(own, 3, true);
    EXPECT_EQ(released, "");
    order.on_result(own, 2, false);
    EXPECT_EQ(released, "arr");
}

TEST(Acks, BecomeRetriesIfAnEarlierPublishFails) {
    if (!kMayUseDisk) GTEST_SKIP() << "the alarm needs a data directory";
    Site site(
        Place::in_process,
        {{"disk_free_limit.absolute", "1000000GB"}, {"publisher_nack_timeout", "200"}});
    Client client = site.connect();
    for (const char* const name : {"jobs", "results"}) client.declare_queue(name).value();
    // An alarm lets a connection's first message pass if it is empty.
    site.connect().publish({"", "jobs"}).value();
    for (Client probe = site.connect(); probe.publish({"", "results", "probe"});) continue;
    Collector<Delivery> jobs;
    const Consumer worker = client.consume("jobs", {.retry_delay = 0ms}, jobs.sink()).value();
    Delivery job = jobs.take();
    const auto is_told = std::make_shared<std::atomic<bool>>(false);
    client.publish({"", "results", "result"}, [is_told](const Result<void>&) { *is_told = true; });
    job.ack();
    if (*is_told) GTEST_SKIP() << "the nack may have preceded the ack";
    EXPECT_TRUE(jobs.take().redelivered());
}

TEST(Commits, KeepTheJobIfAQueueOfAnotherNodeIsFull) {
    TestBroker mq =
        TestBroker::start(
            {.like = "leveret", .nodes = 3, .settings = {{"cluster.replicate", "quorum"}}})
            .value();
    Client other = Client::connect(mq.node(1).amqp_uri(), {.timeout = kPatience}).value();
    other.declare_queue("small", {.type = "classic", .arguments = rejecting_beyond(1)}).value();
    Collector<Delivery> jobs;
    Client client = mq.connect({.timeout = kPatience}).value();
    client.declare_queue("jobs", {.type = "classic"}).value();
    const Consumer worker =
        client
            .consume(
                "jobs", {.prefetch = 1, .transactional = true, .retry_delay = 0ms}, jobs.sink())
            .value();
    for (const char* const body : {"first", "second"}) client.publish({"", "jobs", body}).value();
    EXPECT_TRUE(move_job(client, jobs.take(), {"small"}));
    for (const std::size_t count : {1, 1001}) {
        const std::vector<std::string> targets(count, "small");
        EXPECT_EQ(code_of(move_job(client, jobs.take(), targets)), ErrorCode::nacked);
    }
    EXPECT_EQ(jobs.take().body(), "second");
}

/// Writes a letter for each call, publish and settle.
class RecordingTransport final : public lvt::api::Transport {
public:
    std::uint16_t channel_max() const override { return 1; }
    bool can_publish() override { return true; }
    lvt::ByteView blocked_reason() const override { return {}; }
    Result<void> check(const lvt::api::Outgoing&) const override { return {}; }
    void call(std::uint16_t, lvt::amqp::Method) override { sent += 'c'; }
    void publish(std::uint16_t, const lvt::api::Outgoing&) override { sent += 'p'; }
    void settle(std::uint16_t, std::uint64_t, lvt::api::Verdict, lvt::Milliseconds) override {
        sent += 's';
    }
    bool withdraw(std::uint16_t, std::optional<std::uint64_t>) override { return false; }
    void close_channel(std::uint16_t) override {}
    void close() override {}

    std::string sent;
};

TEST(Commits, HoldBackTheirChannelUntilTheReply) {
    RecordingTransport transport;
    lvt::api::Channel channel(transport, 1);
    channel.call(lvt::amqp::TxCommit{});
    channel.settle(1, lvt::api::Verdict::ack);
    channel.call(lvt::amqp::TxCommit{});
    channel.publish({});
    EXPECT_EQ(transport.sent, "c");
    channel.on_reply(lvt::amqp::TxCommitOk{});
    EXPECT_EQ(transport.sent, "csc");
    channel.on_reply(lvt::amqp::TxCommitOk{});
    EXPECT_EQ(transport.sent, "cscp");
}

TEST(Publishes, OfEqualContentGetTheirOwnResults) {
    Site site(Place::in_process);
    Client client = site.connect();
    client.declare_queue("jobs").value();
    const Binding binding{.exchange = "amq.direct", .queue = "jobs"};
    for (int round = 0; round < 20; ++round) {
        client.bind(binding).value();
        std::promise<Result<void>> first;
        client.publish(
            {.exchange = "amq.direct"}, [&](Result<void> one) { first.set_value(std::move(one)); });
        client.unbind(binding).value();
        EXPECT_EQ(code_of(client.publish({.exchange = "amq.direct"})), ErrorCode::unroutable);
        EXPECT_TRUE(first.get_future().get());
        client.flush().value();
    }
}

TEST(Publishes, DoNotOvertakeAnAckThatWaitsBehindACommit) {
    constexpr int kJobs = 10;
    Site site(Place::network);
    Collector<Delivery> got;
    Client client = site.connect();
    client.declare_queue("jobs", {.arguments = {{"x-message-deduplication", true}}}).value();
    const auto job = [](int id) {
        return Message{"", "jobs", "", {.headers = {{"x-deduplication-header", id}}}};
    };
    const Consumer worker = client.consume("jobs", {.transactional = true}, got.sink()).value();
    for (int id = 0; id < kJobs; ++id) client.publish(job(id)).value();
    for (int id = 0; id < kJobs; ++id) {
        got.take().ack();
        client.publish(job(id), [](const Result<void>&) {});
    }
    for (int id = 0; id < kJobs; ++id) EXPECT_TRUE(got.take().ack());
}

TEST(Publishes, TimeOutBehindAStalledAckOnlyIfTheyHaveItsId) {
    TestBroker mq = TestBroker::start({.like = "leveret"}).value();
    Collector<Delivery> got;
    Client client = mq.connect({.timeout = 6s}).value();
    client.declare_queue("jobs", {.arguments = {{"x-queue-type", "quorum"}}}).value();
    client.declare_queue("local", {.exclusive = true}).value();
    const Consumer worker = client.consume("jobs", {.transactional = true}, got.sink()).value();
    client.publish({"", "jobs", "", {.headers = {{"x-deduplication-header", 1}}}}).value();
    Delivery job = got.take();
    mq.fault({.on = "tx.commit", .action = Fault::hold});
    job.ack();
    EXPECT_TRUE(client.publish({"", "local", "", {.headers = {{"x-deduplication-header", 2}}}}));
    EXPECT_EQ(
        code_of(client.publish({"", "local", "", {.headers = {{"x-deduplication-header", 1}}}})),
        ErrorCode::timeout);
    (void)client.close(1ms);
}

TEST(Flush, WaitsForTheCallbacks) {
    Site site(Place::in_process_with_lanes);
    std::atomic<int> told = 0;
    Client client = site.connect();
    for (int count = 1; count <= 200; ++count) {
        client.publish({"", "nowhere"}, [&told](const Result<void>&) { ++told; });
        // On a machine that stalls, flush() gives up on the callback and fails instead.
        if (client.flush()) {
            ASSERT_EQ(told, count);
        }
    }
}

TEST(Flush, ReturnsTheErrorThatAnExecutorStillHolds) {
    Site site(Place::in_process_with_lanes);
    Collector<std::function<void()>> tasks;
    Client client = site.connect({.executor = tasks.sink()});
    client.publish({"", "nowhere"}, [](const Result<void>&) {});
    EXPECT_EQ(code_of(client.flush()), ErrorCode::unroutable);
    tasks.take()();
    EXPECT_TRUE(client.flush());
}

TEST(Deliveries, CountTheirAttemptsAndMayComeBackLater) {
    Site site(Place::in_process_with_lanes);
    Collector<Delivery> jobs;
    Client client = site.connect();
    client.declare_queue("jobs", {.type = "quorum"}).value();
    client.publish({"", "jobs", "first"}).value();
    EXPECT_TRUE(client.get("jobs").value().value().requeue(1ms));
    const Consumer worker = client.consume("jobs", {}, jobs.sink()).value();
    for (std::uint32_t attempt = 2; attempt <= 3; ++attempt) {
        Delivery job = jobs.take();
        EXPECT_EQ(job.attempts(), attempt);
        EXPECT_TRUE(job.requeue(attempt == 2 ? 1ms : 1h));
    }
    client.publish({"", "jobs", "second"}).value();
    Delivery second = jobs.take();
    EXPECT_EQ(second.attempts(), 1u);
    second.requeue(1ms);
    EXPECT_EQ(jobs.take().body(), "second");
}

TEST(Deliveries, OfLargeJobsLeaveRoomForTheirResults) {
    if (!kMayUseDisk) GTEST_SKIP() << "the backlog needs a data directory";
    constexpr int kJobs = 30;
    const lvt::broker::TestCertificates files;
    Broker broker = Broker::start({.data_dir = files.directory() / "data",
                                   .listen = false,
                                   .memory_limit_bytes = 32 << 20})
                        .value();
    Collector<bool> results;
    Client client = broker.connect({.timeout = kPatience}).value();
    for (const char* const name : {"jobs", "results"}) client.declare_queue(name).value();
    for (int i = 0; i < kJobs; ++i)
        client.publish({"", "jobs", std::string(2'000'000, 'x')}).value();
    const auto work = [&](Delivery job) {
        results.add(client.publish({"", "results", std::string(job.body())}) && job.ack());
    };
    std::deque<Consumer> workers;
    for (int i = 0; i < 20; ++i) workers.push_back(client.consume("jobs", {}, work).value());
    for (int i = 0; i < kJobs; ++i) ASSERT_TRUE(results.take());
}

TEST(Peek, ShowsEveryMessageOfAPriorityQueueOnDisk) {
    constexpr std::size_t kCount = 3000;
    const lvt::broker::TestCertificates files;
    Broker broker = Broker::start({.data_dir = files.directory() / "data",
                                   .listen = false,
                                   .memory_limit_bytes = 32 << 20})
                        .value();
    Client client = broker.connect({.timeout = kPatience}).value();
    client.declare_queue("jobs", {.arguments = {{"x-max-priority", 3}}}).value();
    for (std::size_t i = 0; i < kCount; ++i) {
        Message job{"", "jobs", std::to_string(i) + std::string(10'000, ' ')};
        job.properties.priority = static_cast<std::uint8_t>(i % 4);
        client.publish(std::move(job), nullptr);
    }
    client.flush().value();
    const std::vector<Message> seen = broker.peek("jobs", kCount + 1).value();
    ASSERT_EQ(seen.size(), kCount);
    for (std::size_t i = 0; i < kCount; ++i) ASSERT_EQ(std::stoul(seen[i].body), i);
}

TEST(Close, FetchesNoJobWithTheAckOfARunningHandler) {
    Site site(Place::network);
    Collector<int> started;
    Collector<int> released;
    Client client = site.connect();
    Client other = site.connect();
    client.declare_queue("jobs").value();
    for (const char* const body : {"first", "second"}) client.publish({"", "jobs", body}).value();
    const auto work = [&](Delivery job) {
        started.add(1);
        released.take();
        job.ack();
    };
    const Consumer worker = client.consume("jobs", {.prefetch = 1}, work).value();
    client.declare_queue("idle").value();
    const Consumer idle = client.consume("idle", {}, work).value();
    started.take();
    auto closed = std::async(std::launch::async, [&client] { return client.close(); });
    const auto give_up = std::chrono::steady_clock::now() + kPatience;
    while (other.queue_info("idle").value().consumers > 0 &&
           std::chrono::steady_clock::now() < give_up)
        continue;
    EXPECT_EQ(other.queue_info("jobs").value().consumers, 1U) << "a standby must not take over yet";
    released.add(1);
    EXPECT_TRUE(closed.get());
    const std::optional<Delivery> second = other.get("jobs", kPatience).value();
    EXPECT_TRUE(second && second->body() == "second" && !second->redelivered());
}

TEST(Close, WithALimitLeavesALateHandlerAndRequeuesItsJob) {
    Site site(Place::in_process_with_lanes);
    Collector<int> started;
    Collector<int> released;
    Collector<bool> acks;
    Client client = site.connect();
    client.declare_queue("jobs").value();
    client.publish({"", "jobs", "slow"}).value();
    const auto work = [&](Delivery job) {
        started.add(1);
        released.take();
        acks.add(job.ack());
    };
    const Consumer worker = client.consume("jobs", {}, work).value();
    started.take();
    EXPECT_EQ(code_of(client.close(10ms)), ErrorCode::timeout);
    Client other = site.connect();
    EXPECT_EQ(take_body(other, "jobs"), "slow");
    released.add(1);
    EXPECT_FALSE(acks.take());
}

TEST(Results, ThrowTheirCode) {
    try {
        Result<int>(Error{"none", ErrorCode::not_found}).value();
        ADD_FAILURE();
    } catch (const Exception& failure) {
        EXPECT_EQ(failure.code(), ErrorCode::not_found);
    }
}

}  // namespace
}  // namespace leveret::test
