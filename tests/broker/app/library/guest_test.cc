// An embedded broker leaves its host's memory, signals and forks alone, and takes little disk.
#include "leveret/client.h"
#include "leveret/testing.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <mutex>
#include <set>
#include <string>
#include <tuple>

namespace {

namespace files = std::filesystem;

constexpr std::size_t kMebibyte = std::size_t{1} << 20;

class Guest : public testing::Test {
protected:
    Guest() {
        std::string pattern = files::temp_directory_path() / "leveret-guest-XXXXXX";
        directory = ::mkdtemp(pattern.data());
    }
    ~Guest() override { files::remove_all(directory); }

    /// Starts a broker, and fills its journal until the store has opened RocksDB.
    leveret::Broker start_with_rocksdb() const {
        const leveret::BrokerOptions options{
            .data_dir = directory, .settings = {{"journal.size", "4MiB"}}};
        auto first = leveret::Broker::start(options).value();
        auto client = first.connect().value();
        client.declare_queue("jobs").value();
        while (!files::exists(directory / "store/CURRENT"))
            client.publish({.routing_key = "jobs", .body = std::string(kMebibyte / 4, 'x')})
                .value();
        first.stop();
        // This time the host's thread opens RocksDB, during the recovery.
        return leveret::Broker::start(options).value();
    }

    std::uintmax_t directory_bytes() const {
        std::uintmax_t bytes = 0;
        for (const auto& entry : files::recursive_directory_iterator(directory))
            if (entry.is_regular_file()) bytes += entry.file_size();
        return bytes;
    }

    files::path directory;
};

/// Returns the names of this process's other threads that could receive the signal.
std::set<std::string> threads_open_to(int signal) {
    std::set<std::string> names;
    for (const auto& task : files::directory_iterator("/proc/self/task")) {
        if (task.path().filename() == std::to_string(::gettid())) continue;
        std::ifstream status(task.path() / "status");
        std::string name;
        std::getline(status, name);
        for (std::string line; std::getline(status, line);) {
            if (line.starts_with("Threads:\t0")) break;  // The thread has just ended.
            if (!line.starts_with("SigBlk:")) continue;
            if ((std::stoull(line.substr(7), nullptr, 16) >> (signal - 1) & 1) == 0)
                names.insert(name);
        }
    }
    return names;
}

TEST_F(Guest, NoThreadOfTheBrokerTakesASignal) {
#ifdef __SANITIZE_THREAD__
    GTEST_SKIP() << "TSan has a thread of its own";
#endif
    auto broker = start_with_rocksdb();
    auto client = broker.connect().value();
    auto remote = leveret::Client::connect(broker.amqp_uri()).value();
    client.declare_queue("idle").value();
    const auto consumer = client.consume("idle", {}, [](leveret::Delivery) {}).value();
    const auto kit = leveret::TestBroker::start({}).value();

    EXPECT_EQ(threads_open_to(SIGTERM), std::set<std::string>());
    EXPECT_FALSE(threads_open_to(SIGSEGV).empty());
    sigset_t own;
    ::pthread_sigmask(SIG_BLOCK, nullptr, &own);
    EXPECT_FALSE(sigismember(&own, SIGTERM));
}

TEST_F(Guest, AForkedChildDestroysEverythingAndExits) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    GTEST_SKIP() << "a child may inherit a locked allocator of the sanitizer";
#endif
    auto broker = start_with_rocksdb();
    auto client = broker.connect().value();
    client.declare_queue("idle").value();
    auto consumer = client.consume("idle", {}, [](leveret::Delivery) {}).value();
    auto delivery = client.get("jobs", std::chrono::minutes(1)).value().value();
    auto kit = leveret::TestBroker::start({}).value();

    const pid_t child = ::fork();
    if (child == 0) {
        ::alarm(120);
        broker.stop();
        static_cast<void>(std::tuple(
            std::move(broker),
            std::move(client),
            std::move(consumer),
            std::move(delivery),
            std::move(kit)));
        std::exit(17);
    }
    int status = 0;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    EXPECT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == 17) << status;
    EXPECT_TRUE(delivery.ack());
    EXPECT_TRUE(client.publish({.routing_key = "jobs"}));
}

TEST_F(Guest, AChildThatIsForkedAfterTheStopExits) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    GTEST_SKIP() << "a child may inherit a locked allocator of the sanitizer";
#endif
    start_with_rocksdb().stop();

    const pid_t child = ::fork();
    if (child == 0) {
        ::alarm(120);
        std::exit(17);
    }
    int status = 0;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    EXPECT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == 17) << status;
}

TEST_F(Guest, AForkedChildDoesNotKeepAStoppedBrokersDirectory) {
    const leveret::BrokerOptions options{.data_dir = directory, .listen = false};
    auto broker = leveret::Broker::start(options).value();
    const pid_t child = ::fork();
    ASSERT_GE(child, 0);
    if (child == 0) {
        ::alarm(600);
        for (;;) ::pause();
    }
    broker.stop();
    const auto again = leveret::Broker::start(options);
    ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, 0);
    EXPECT_TRUE(again) << again.error().message;
}

TEST_F(Guest, OnlyTheBrokersOwnMemoryCountsAgainstItsLimit) {
    const std::string hosts_data(32 * kMebibyte, 'h');
    std::promise<void> alarm;
    std::once_flag once;
    const auto watch = [&](leveret::LogLevel, std::string_view line) {
        if (line.starts_with("memory alarm set")) std::call_once(once, [&] { alarm.set_value(); });
    };
    auto broker =
        leveret::Broker::start({.log = watch, .memory_limit_bytes = 16 * kMebibyte}).value();
    auto client = broker.connect().value();
    client.declare_queue("jobs").value();
    const leveret::Message large{.routing_key = "jobs", .body = std::string(kMebibyte, 'x')};
    const std::future<void> raised = alarm.get_future();

    for (int i = 0; i < 8; ++i) ASSERT_TRUE(client.publish(large));
    EXPECT_EQ(raised.wait_for(std::chrono::seconds(0)), std::future_status::timeout);

    for (int i = 0; i < 10; ++i) client.publish(large, nullptr, leveret::WhenFull::exceed);
    ASSERT_EQ(raised.wait_for(std::chrono::minutes(2)), std::future_status::ready);
    auto neighbour = leveret::Broker::start({.memory_limit_bytes = 16 * kMebibyte}).value();
    EXPECT_TRUE(neighbour.connect()->publish({.exchange = "amq.topic", .mandatory = false}));

    broker.connect()->purge_queue("jobs").value();
    EXPECT_TRUE(client.publish(large));
    EXPECT_EQ(hosts_data.back(), 'h');
}

TEST_F(Guest, TheDataDirectoryStartsSmallAndGrows) {
    const leveret::BrokerOptions options{.data_dir = directory, .listen = false};
    for (int start = 0; start < 2; ++start)
        leveret::Broker::start(options)->connect()->declare_queue("jobs").value();
    EXPECT_LT(directory_bytes(), 5'000'000U);

    {
        auto broker = leveret::Broker::start(options).value();
        auto client = broker.connect().value();
        for (int i = 0; i < 24; ++i)
            client.publish({.routing_key = "jobs", .body = std::string(kMebibyte / 4, 'x')})
                .value();
    }
    EXPECT_EQ(leveret::Broker::start(options)->connect()->queue_info("jobs")->messages, 24U);
    const files::directory_iterator segments(directory / "journal");
    EXPECT_LE(std::distance(begin(segments), end(segments)), 5);
}

}  // namespace
