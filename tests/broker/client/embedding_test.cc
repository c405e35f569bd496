// An embedded broker in its host: looking inside, signals, and the exit of the process.
#include "broker/ctl/control_socket.h"
#include "tests/broker/client/site.h"

#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <random>

namespace leveret::test {
namespace {

TEST(LookInside, ListsPeeksAndSendsDeadLettersBack) {
    Broker broker = Broker::start({.listen = false}).value();
    Client client = broker.connect({.timeout = kPatience}).value();
    for (const char* const name : {"jobs", "dead"}) client.declare_queue(name).value();
    const Table to_dead{{"dead-letter-exchange", ""}, {"dead-letter-routing-key", "dead"}};
    broker.set_policy({.name = "park", .pattern = "^jobs$", .definition = to_dead}).value();
    const std::string body("a\0\xff", 3);
    client.publish({"", "jobs", body, {.message_id = "17"}}).value();
    client.get("jobs").value().value().reject();
    while (client.queue_info("dead").value().messages == 0) continue;

    const std::vector<QueueStatus> queues = broker.list_queues().value();
    ASSERT_EQ(queues.size(), 2u);
    EXPECT_EQ(queues[0].name, "dead");
    EXPECT_EQ(queues[0].ready, 1u);
    const std::vector<Message> seen = broker.peek("dead").value();
    ASSERT_EQ(seen.size(), 1u);
    EXPECT_EQ(seen[0].body, body);
    EXPECT_EQ(seen[0].properties.message_id, "17");
    EXPECT_EQ(broker.retry_messages("dead").value().moved, 1u);
    EXPECT_EQ(take_body(client, "jobs"), body);

    EXPECT_EQ(code_of(broker.peek("missing")), ErrorCode::not_found);
    EXPECT_EQ(code_of(broker.retry_messages("missing")), ErrorCode::not_found);
    EXPECT_EQ(code_of(broker.set_policy({"bad", ".*", {{"no-such-key", 1}}})), ErrorCode::invalid);
    EXPECT_EQ(code_of(broker.backup("anywhere")), ErrorCode::invalid);
    broker.stop();
    EXPECT_EQ(code_of(broker.list_queues()), ErrorCode::closed);
}

TEST(LookInside, BacksUpWhileItRunsAndOpensTheControlSocket) {
    if (!kMayUseDisk) GTEST_SKIP() << "both need a data directory";
    const lvt::broker::TestCertificates files;
    const auto data = files.directory() / "data";
    const auto copy = files.directory() / "copy";
    Broker broker = Broker::start({.data_dir = data, .listen = false}).value();
    EXPECT_TRUE(broker.is_durable());
    EXPECT_TRUE(lvt::broker::connect_control_socket(data).has_value());
    Client client = broker.connect({.timeout = kPatience}).value();
    client.declare_queue("jobs").value();
    client.publish({"", "jobs", "saved"}).value();
    broker.backup(copy).value();
    Broker restored =
        Broker::start({.data_dir = copy, .listen = false, .control_socket = false}).value();
    EXPECT_FALSE(lvt::broker::connect_control_socket(copy).has_value());
    EXPECT_EQ(restored.peek("jobs").value().at(0).body, "saved");
}

TEST(LookInside, IsNoConditionForAStart) {
    if (!kMayUseDisk) GTEST_SKIP() << "the socket needs a data directory";
    const lvt::broker::TestCertificates files;
    const auto data = files.directory() / "data";
    std::filesystem::create_directories(data / lvt::broker::kControlSocketName);
    Broker broker = Broker::start({.data_dir = data, .listen = false}).value();
    EXPECT_TRUE(broker.connect({.timeout = kPatience}).value().declare_queue("jobs"));
}

TEST(EmptyDataDir, IsRefused) {
    const auto broker = Broker::start({.data_dir = "", .listen = false});
    ASSERT_FALSE(broker);
    EXPECT_NE(broker.error().message.find("data_dir: expected a directory"), std::string::npos);
    EXPECT_FALSE(Broker::start({.settings = {{"data_dir", ""}}, .listen = false}));
    EXPECT_FALSE(Broker::start({.listen = false}).value().is_durable());
}

TEST(Log, MayThrow) {
    const auto log = [](auto&&...) { throw std::runtime_error("the log's disk is full"); };
    Broker broker = Broker::start({.log = log}).value();
    EXPECT_TRUE(broker.connect({.timeout = kPatience}).value().declare_queue("jobs"));
}

TEST(Handlers, HaveTheSignalMaskOfTheirHost) {
    Site site(Place::in_process_with_lanes);
    Collector<sigset_t> masks;
    Client client = site.connect();
    client.declare_queue("jobs").value();
    client.publish({"", "jobs"}).value();
    sigset_t blocked;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGUSR1);
    sigset_t before;
    ::pthread_sigmask(SIG_SETMASK, &blocked, &before);
    const auto note_mask = [&masks](Delivery job) {
        sigset_t mask;
        ::pthread_sigmask(SIG_SETMASK, nullptr, &mask);
        masks.add(mask);
        job.ack();
    };
    const Consumer consumer = client.consume("jobs", {}, note_mask).value();
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    const sigset_t mask = masks.take();
    EXPECT_EQ(sigismember(&mask, SIGUSR1), 1);
    EXPECT_EQ(sigismember(&mask, SIGTERM), 0);
}

TEST(Handlers, BlockASignalThatTheirHostBlocksLater) {
    Site site(Place::in_process_with_lanes);
    Collector<bool> blocks;
    Client client = site.connect();
    client.declare_queue("jobs").value();
    const auto note_mask = [&blocks](Delivery job) {
        sigset_t mask;
        ::pthread_sigmask(SIG_SETMASK, nullptr, &mask);
        blocks.add(sigismember(&mask, SIGUSR2) == 1);
        job.ack();
    };
    const Consumer consumer = client.consume("jobs", {}, note_mask).value();
    sigset_t blocked;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGUSR2);
    sigset_t before;
    ::pthread_sigmask(SIG_BLOCK, &blocked, &before);
    client.publish({"", "jobs"}).value();
    EXPECT_TRUE(blocks.take());
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

// The sanitizers cannot follow a thread that ends within a function.
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
TEST(Handlers, MayEndTheirThreadAsPythonDoesAtItsExit) {
    Site site(Place::in_process_with_lanes);
    Collector<int> calls;
    Client client = site.connect();
    client.declare_queue("jobs").value();
    client.publish({"", "jobs"}).value();
    const auto end_thread = [&calls](const Delivery&) {
        calls.add(1);
        ::pthread_exit(nullptr);
    };
    const Consumer consumer = client.consume("jobs", {}, end_thread).value();
    calls.take();
    EXPECT_TRUE(client.close());
}

/// About 85 of these messages outgrow the journal, which opens RocksDB.
void fill_beyond_journal(Broker& broker, int count) {
    Client client = broker.connect({.timeout = kPatience}).value();
    client.declare_queue("jobs").value();
    std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the body need only not shrink.
    std::string body(100'000, ' ');
    for (char& one : body) one = static_cast<char>(random());
    for (int i = 0; i < count; ++i) client.publish({"", "jobs", body}).value();
}

TEST(EmbeddingDeathTest, ExitsWithABacklogWhateverOwnsTheBroker) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    for (const int count : {80, 85, 90, 95, 200, 201}) {
        const auto run = [count, is_static = count != 201] {
            static const lvt::broker::TestCertificates kFiles;
            static std::optional<Broker> global;
            std::optional<Broker> never_destroyed;
            std::optional<Broker>& broker = is_static ? global : never_destroyed;
            broker = Broker::start({.data_dir = kFiles.directory() / "data",
                                    .settings = {{"journal.size", "8MB"}},
                                    .listen = false})
                         .value();
            fill_beyond_journal(*broker, count);
            std::exit(0);
        };
        EXPECT_EXIT(run(), testing::ExitedWithCode(0), "");
    }
}

/// Ends the process with 1 within the job "kills", or with 0 after the last job.
[[noreturn]] void run_jobs(const std::filesystem::path& data, bool fills) {
    Broker broker = Broker::start({.data_dir = data, .listen = false}).value();
    Client client = broker.connect({.timeout = kPatience}).value();
    const Table limited{
        {"x-delivery-limit", 2},
        {"x-dead-letter-exchange", ""},
        {"x-dead-letter-routing-key", "dead"}};
    client.declare_queue("dead").value();
    client.declare_queue("jobs", {.arguments = limited}).value();
    for (const char* const body : {"first", "second", "kills", "last"})
        if (fills) client.publish({"", "jobs", body}).value();
    Collector<bool> done;
    const auto work = [&done](Delivery job) {
        if (job.body() == "kills") ::_exit(1);
        if (job.body() == "last") done.add(job.attempts() == 1);
        job.ack();
    };
    const Consumer worker = client.consume("jobs", {}, work).value();
    const bool is_unblamed = done.take();
    const std::vector<Message> dead = broker.peek("dead").value();
    ::_exit(is_unblamed && dead.size() == 1 && dead[0].body == "kills" ? 0 : 2);
}

TEST(EmbeddingDeathTest, ADeliveryLimitStopsAJobThatKillsItsHost) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    // Each child runs this test from its start, and must find its parent's directory.
    constexpr const char* kVariable = "LEVERET_TEST_JOBS_DIR";
    std::optional<lvt::broker::TestCertificates> files;
    if (std::getenv(kVariable) == nullptr)
        ::setenv(kVariable, (files.emplace().directory() / "data").c_str(), 1);
    const std::filesystem::path data = std::getenv(kVariable);
    for (int start = 0; start <= 4; ++start)
        EXPECT_EXIT(run_jobs(data, start == 0), testing::ExitedWithCode(start < 4 ? 1 : 0), "");
    ::unsetenv(kVariable);
}

TEST(EmbeddingDeathTest, ServesTheDestructorOfAGlobalObject) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    const auto run = [] {
        static std::optional<Broker> global;
        // OpenSSL hashes the ID, and registers its own clean-up after this one.
        static constexpr auto kPublish = [](const char* id) {
            Client client = global->connect({.timeout = kPatience}).value();
            client.declare_queue("jobs", {.arguments = {{"x-message-deduplication", true}}})
                .value();
            client.publish({"", "jobs", "", {.headers = {{"x-deduplication-header", id}}}}).value();
            return static_cast<int>(client.queue_info("jobs").value().messages);
        };
        ASSERT_EQ(std::atexit([] { ::_exit(kPublish("last")); }), 0);
        global = Broker::start({.listen = false}).value();
        std::exit(kPublish("first"));
    };
    EXPECT_EXIT(run(), testing::ExitedWithCode(2), "");
}

TEST(EmbeddingDeathTest, ReportsThatAClientFindsNoDescriptor) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    const auto run = [] {
        const rlimit none{0, 0};
        ::setrlimit(RLIMIT_NOFILE, &none);
        ::_exit(Client::connect("amqp://127.0.0.1:1") ? 1 : 0);
    };
    EXPECT_EXIT(run(), testing::ExitedWithCode(0), "");
}
#endif

}  // namespace
}  // namespace leveret::test
