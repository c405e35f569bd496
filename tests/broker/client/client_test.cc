// What leveret::Client does apart from the shared scenarios: logins, limits, stops and exits.
#include "broker/client/stream_cursor.h"
#include "leveret/testing.h"
#include "tests/broker/client/site.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>

namespace leveret::test {
namespace {

Broker start_in_memory(std::map<std::string, std::string> settings = {}) {
    return Broker::start({.settings = std::move(settings), .listen = false}).value();
}

TEST(EmbeddedClient, NeedsNoPort) {
    Broker broker = start_in_memory();
    EXPECT_EQ(broker.port(), 0);
    EXPECT_TRUE(broker.connect().value().declare_queue("jobs"));
}

TEST(EmbeddedClient, HasItsUsersPermissions) {
    Broker broker = start_in_memory({{"default_permissions.configure", "^mine$"}});
    EXPECT_EQ(code_of(broker.connect({.password = "wrong"})), ErrorCode::access_refused);
    EXPECT_EQ(code_of(broker.connect({.user = "unknown"})), ErrorCode::access_refused);
    EXPECT_EQ(code_of(broker.connect({.vhost = "missing"})), ErrorCode::access_refused);
    Client client = broker.connect({.user = "guest", .password = "guest"}).value();
    EXPECT_EQ(code_of(client.declare_queue("theirs")), ErrorCode::access_refused);
    EXPECT_TRUE(client.declare_queue("mine"));
}

TEST(EmbeddedClient, TimesOutDuringAnAlarmAndStillAnswersCalls) {
    if (!kMayUseDisk) GTEST_SKIP() << "the alarm needs a data directory";
    Site site(Place::in_process, {{"disk_free_limit.absolute", "1000000GB"}});
    Client patient = site.connect();
    patient.declare_queue("jobs").value();
    // A machine under load may need longer than this timeout to connect.
    Result<Client> client = Error{};
    while (!client) client = site.try_connect({.timeout = std::chrono::milliseconds(200)});
    while (code_of(client->publish({"", "jobs"})) != ErrorCode::timeout) continue;
    Result<QueueInfo> info = Error{"", ErrorCode::timeout};
    while (code_of(info) == ErrorCode::timeout) info = client->queue_info("jobs");
    EXPECT_TRUE(info);
}

TEST(EmbeddedClient, IsListedAndRecordedByTheKit) {
    TestBroker mq = TestBroker::start({}).value();
    Client client = mq.connect({.name = "billing", .timeout = kPatience}).value();
    client.declare_queue("jobs").value();
    const Consumer consumer = client.consume("jobs", {}, [](Delivery job) { job.ack(); }).value();
    client.publish({"", "jobs", "job 17"}).value();
    EXPECT_TRUE(mq.settle(kPatience));
    EXPECT_EQ(mq.events({.kind = "publish", .connection = "billing"}).at(0).body, "job 17");
    EXPECT_EQ(mq.events({.kind = "ack"}).size(), 1u);
    EXPECT_NE(mq.call("GET", "/api/connections").json.find("in-process"), std::string::npos);
}

TEST(EmbeddedClient, RecoversFromTheKitsFaults) {
    TestBroker mq = TestBroker::start({}).value();
    Collector<Delivery> inbox;
    Client client = mq.connect({.timeout = kPatience}).value();
    client.declare_queue("jobs").value();
    const Consumer consumer = client.consume("jobs", {}, inbox.sink()).value();
    const std::vector<FaultRule> rules{
        {.on = "basic.publish", .action = Fault::cut},
        {.on = "basic.publish", .action = Fault::close, .code = 320},
        {.on = "basic.deliver", .action = Fault::close, .code = 406},
        {.on = "basic.deliver", .action = Fault::cancel}};
    for (const FaultRule& rule : rules) {
        const std::string body = std::to_string(mq.fault(rule));
        client.publish({"", "jobs", body}).value();
        for (bool is_acked = false; !is_acked;) {
            Delivery next = inbox.take();
            is_acked = next.ack() && next.body() == body;
        }
    }
    EXPECT_TRUE(mq.all_faults_fired());
}

TEST(EmbeddedClient, SurvivesAStopWhileHandlersRun) {
    for (const char* const io_threads : {"0", "2"}) {
        std::optional<Broker> broker = start_in_memory({{"io_threads", io_threads}});
        Client client = broker->connect({.timeout = kPatience}).value();
        client.declare_queue("jobs").value();
        Collector<int> running;
        Collector<ErrorCode> ends;
        const auto handler = [&](Delivery job) {
            running.add(1);
            Result<void> result;
            while (result) result = client.publish({.routing_key = "none", .mandatory = false});
            job.ack();
            ends.add(result.error().code);
        };
        const Consumer one = client.consume("jobs", {.prefetch = 1}, handler).value();
        const Consumer two = client.consume("jobs", {.prefetch = 1}, handler).value();
        for (int i = 0; i < 2; ++i) client.publish({"", "jobs"}).value();
        for (int i = 0; i < 2; ++i) running.take();
        broker->stop();
        EXPECT_EQ(code_of(broker->connect()), ErrorCode::closed);
        broker.reset();
        for (int i = 0; i < 2; ++i) EXPECT_EQ(ends.take(), ErrorCode::closed);
    }
}

TEST(EmbeddedClient, DeliveriesOutliveClientAndBroker) {
    std::optional<Delivery> kept;
    {
        Broker broker = start_in_memory();
        Client client = broker.connect().value();
        client.declare_queue("jobs").value();
        client.publish({"", "jobs", "body"}).value();
        kept = client.get("jobs").value();
    }
    EXPECT_EQ(kept.value().body(), "body");
    EXPECT_FALSE(kept.value().ack());
}

TEST(EmbeddedClient, AHandlerMayCloseIt) {
    Broker broker = start_in_memory();
    Collector<Result<void>> closed;
    Client client = broker.connect().value();
    client.declare_queue("jobs").value();
    client.publish({"", "jobs"}).value();
    const Consumer consumer =
        client.consume("jobs", {}, [&](const Delivery&) { closed.add(client.close()); }).value();
    EXPECT_TRUE(closed.take());
}

TEST(EmbeddedClient, SurvivesAnExecutorThatInlinesOrThrows) {
    Broker broker = start_in_memory();
    const std::vector<Executor> executors{
        [](const auto& task) { task(); }, [](const auto&) { throw std::runtime_error("full"); }};
    for (const Executor& executor : executors) {
        Collector<Result<void>> results;
        Client client = broker.connect({.timeout = kPatience, .executor = executor}).value();
        client.declare_queue("jobs").value();
        const auto handler = [&](Delivery job) {
            job.ack();
            results.add(client.flush());
        };
        const Consumer consumer = client.consume("jobs", {}, handler).value();
        client.publish({"", "jobs"}, results.sink());
        for (int i = 0; i < 2; ++i) EXPECT_TRUE(results.take());
    }
}

TEST(EmbeddedClient, TakesItsExecutorAndErrorCallbackWithIt) {
    Broker broker = start_in_memory();
    const auto owned = std::make_shared<int>();
    ClientOptions options{.timeout = kPatience};
    options.executor = [owned](const auto&) {};
    options.on_error = [owned](const Error&) {};
    std::optional<Client> client = broker.connect(options).value();
    options = {};
    const Transaction survivor = client->transaction();
    client.reset();
    EXPECT_EQ(owned.use_count(), 1);
}

TEST(EmbeddedClient, RefusesToWaitOnTheBrokersThread) {
    std::atomic<Client*> logger = nullptr;
    Collector<Result<void>> results;
    BrokerOptions options{.settings = {{"io_threads", "0"}}, .listen = false};
    options.log = [&](LogLevel, std::string_view line) {
        if (line.find("login of user") == std::string_view::npos) return;
        Client* const client = logger.exchange(nullptr);
        if (!client) return;
        results.add(client->publish({"", "log"}));
        results.add(client->flush());
        client->publish({"", "log"}, results.sink());
    };
    Broker broker = Broker::start(options).value();
    Client client = broker.connect({.timeout = kPatience}).value();
    client.declare_queue("log").value();
    logger = &client;
    EXPECT_FALSE(broker.connect({.timeout = kPatience, .password = "wrong"}));
    for (int i = 0; i < 2; ++i) EXPECT_EQ(code_of(results.take()), ErrorCode::invalid);
    EXPECT_TRUE(results.take());
}

TEST(EmbeddedClient, CountsOnlyTheDeliveriesThatAHandlerHasGot) {
    Broker broker = start_in_memory();
    Client owner = broker.connect().value();
    owner.declare_queue("jobs", {.type = "quorum", .arguments = {{"x-delivery-limit", 0}}}).value();
    for (int i = 0; i < 10; ++i) owner.publish({"", "jobs", std::to_string(i)}).value();
    // Each round prefetches all jobs, and ends after one: by a cancel or a close, with its job
    // settled or still held.
    for (int round = 0; round < 4; ++round) {
        Client client = broker.connect().value();
        Collector<Delivery> jobs;
        Collector<Consumer*> started;
        const auto handler = [&](Delivery job) {
            Consumer* const self = started.take();
            if (round < 2) job.ack();
            round % 2 == 0 ? self->cancel() : static_cast<void>(client.close());
            jobs.add(std::move(job));
        };
        Consumer consumer = client.consume("jobs", {}, handler).value();
        started.add(&consumer);
        Delivery job = jobs.take();
        EXPECT_EQ(job.body(), std::to_string(round));
        EXPECT_FALSE(job.redelivered());
        job.ack();
        client.close().value();
    }
    EXPECT_EQ(owner.queue_info("jobs").value().messages, 6u);
}

TEST(EmbeddedClient, BlamesAReturnOnItsOwnMessageAlthoughTheBrokerStampsIt) {
    Broker broker =
        start_in_memory({{"message_interceptors.incoming.set_header_timestamp.overwrite", "true"}});
    Collector<std::optional<ErrorCode>> results;
    Client client = broker.connect().value();
    client.declare_queue("north").value();
    client.bind({.exchange = "amq.headers", .queue = "north", .arguments = {{"to", 0}}}).value();
    for (int i = 0; i < 200; ++i) {
        client.publish(
            {.exchange = "amq.headers", .properties = {.headers = {{"to", i % 2}}}},
            [&](const Result<void>& result) { results.add(code_of(result)); });
    }
    for (int i = 0; i < 200; ++i)
        EXPECT_EQ(results.take(), i % 2 == 0 ? std::nullopt : std::optional(ErrorCode::unroutable));
}

/// Its members are destroyed in the wrong order: the broker first.
struct Statics {
    std::optional<Consumer> consumer;
    std::optional<Client> local;
    std::optional<Client> remote;
    std::optional<Broker> broker;

    void start() {
        broker = Broker::start({}).value();
        local = broker->connect().value();
        remote = Client::connect(broker->amqp_uri()).value();
        local->declare_queue("jobs").value();
        consumer = local->consume("jobs", {}, [](Delivery job) { job.ack(); }).value();
        remote->publish({"", "jobs"}).value();
    }
};

TEST(ClientDeathTest, EndsInAStaticDestructor) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    const auto run = [] {
        static Statics statics;
        statics.start();
        std::exit(0);
    };
    EXPECT_EXIT(run(), testing::ExitedWithCode(0), "");
}

// A sanitizer's allocator may be locked in the child of a process with threads.
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
TEST(Client, AForkedChildLeavesItAlone) {
    auto statics = std::make_unique<Statics>();
    statics->start();
    const pid_t child = ::fork();
    if (child == 0) {
        const bool is_refused = code_of(statics->local->publish({})) == ErrorCode::closed;
        statics.reset();
        ::_exit(is_refused ? 0 : 1);
    }
    int status = -1;
    ::waitpid(child, &status, 0);
    EXPECT_EQ(status, 0);
    EXPECT_TRUE(statics->local->publish({"", "jobs"}));
    EXPECT_TRUE(statics->remote->publish({"", "jobs"}));
}
#endif

TEST(Client, TriesEachUrl) {
    const Broker broker = Broker::start({}).value();
    const auto closed = lvt::broker::ReservedPort::reserve({"127.0.0.1", 0}).value();
    const std::string down = "amqp://127.0.0.1:" + std::to_string(closed.port());
    const std::string wrong = "amqp://guest:wrong@127.0.0.1:" + std::to_string(broker.port());
    EXPECT_EQ(code_of(Client::connect(down)), ErrorCode::disconnected);
    EXPECT_EQ(code_of(Client::connect_any({wrong, down})), ErrorCode::access_refused);
    EXPECT_TRUE(Client::connect_any({down, broker.amqp_uri()}));
    for (const std::string& url : {std::string("amqp://"), down + "?hartbeat=1", "x" + down})
        EXPECT_EQ(code_of(Client::connect(url)), ErrorCode::invalid);
}

TEST(Client, WithoutReconnectALostConnectionClosesIt) {
    Broker broker = Broker::start({}).value();
    Client client = Client::connect(broker.amqp_uri(), {.reconnect = false}).value();
    broker.stop();
    EXPECT_EQ(code_of(client.publish({"", "jobs"})), ErrorCode::closed);
}

TEST(StreamCursor, NextSkipsOnlyWhatWasThereBefore) {
    lvt::api::StreamCursor cursor("next", {.wall = std::chrono::seconds(1000)});
    cursor.set_length(2);
    EXPECT_EQ(cursor.position(), Value("next"));
    cursor.on_started();
    EXPECT_EQ(cursor.position(), Value(Timestamp{940}));
    EXPECT_FALSE(cursor.accept(1));
    EXPECT_TRUE(cursor.accept(2));
}

TEST(StreamCursor, SkipsNoUnreadHistoryAfterACancel) {
    const std::vector<std::pair<Value, Value>> restarts{
        {3, "first"},
        {"1h", "first"},
        {Timestamp{7}, Timestamp{7}},
        {Timestamp{2000}, Timestamp{940}},
        {"next", Timestamp{940}}};
    for (const auto& [start, restart] : restarts) {
        lvt::api::StreamCursor cursor(start, {.wall = std::chrono::seconds(1000)});
        cursor.on_started();
        ASSERT_TRUE(cursor.accept(3));
        cursor.on_deleted();
        EXPECT_EQ(cursor.position(), restart);
    }
}

TEST(StreamCursor, RepeatsOnlyWhatIsUnsettled) {
    lvt::api::StreamCursor cursor("first", {});
    for (const std::uint64_t offset : {4u, 5u, 6u}) ASSERT_TRUE(cursor.accept(offset));
    cursor.on_settled(4);
    cursor.on_settled(6);
    EXPECT_EQ(cursor.position(), Value(5));
    EXPECT_TRUE(cursor.accept(5));
    EXPECT_FALSE(cursor.accept(6));
    cursor.on_settled(5);
    EXPECT_EQ(cursor.position(), Value(7));
}

}  // namespace
}  // namespace leveret::test
