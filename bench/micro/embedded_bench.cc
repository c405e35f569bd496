// Compares the embedded client with the same program over loopback, with ZeroMQ's inproc transport,
// and with a queue in SQLite. It ends with the three ratios. Its files are in the current folder.
#include "leveret/client.h"

#include <benchmark/benchmark.h>
#include <sqlite3.h>
#include <unistd.h>
#include <zmq.h>

#include <algorithm>
#include <condition_variable>
#include <filesystem>
#include <iomanip>
#include <iostream>
#include <map>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace {

constexpr std::size_t kBodyBytes = 100;
constexpr int kPipelinedMessages = 10'000;
constexpr int kPublishers = 16;
constexpr int kMessagesPerPublisher = 50;

enum class Transport { in_process, loopback };

/// Lets one thread wait until others have counted a number of events.
class Counter {
public:
    void add() {
        const std::lock_guard lock(mutex_);
        if (++count_ == awaited_) reached_.notify_one();
    }
    void await_more(std::int64_t events) {
        std::unique_lock lock(mutex_);
        awaited_ += events;
        reached_.wait(lock, [this] { return count_ >= awaited_; });
    }

private:
    std::mutex mutex_;
    std::condition_variable reached_;
    std::int64_t count_ = 0;
    std::int64_t awaited_ = 0;
};

struct ScratchDirectory {
    ScratchDirectory() { std::filesystem::create_directory(path); }
    ~ScratchDirectory() { std::filesystem::remove_all(path); }

    std::filesystem::path path = "embedded_bench-" + std::to_string(::getpid());
};

leveret::Client connect(leveret::Broker& broker, Transport transport) {
    if (transport == Transport::in_process) return broker.connect().value();
    return leveret::Client::connect(broker.amqp_uri()).value();
}

leveret::Message message_for(const char* queue, bool persistent) {
    return {
        .routing_key = queue,
        .body = std::string(kBodyBytes, 'x'),
        .properties = {.persistent = persistent}};
}

leveret::Consumer count_deliveries(leveret::Client& client, const char* queue, Counter& counter) {
    client.declare_queue(queue).value();
    const auto handler = [&counter](leveret::Delivery delivery) {
        delivery.ack();
        counter.add();
    };
    return client.consume(queue, {.prefetch = 1000}, handler).value();
}

/// One publisher streams confirmed transient messages to one consumer, which acknowledges them.
void BM_Pipelined(benchmark::State& state, Transport transport) {
    auto broker = leveret::Broker::start({}).value();
    auto publisher = connect(broker, transport);
    auto receiver = connect(broker, transport);
    Counter received;
    const auto consumer = count_deliveries(receiver, "jobs", received);
    const leveret::Message message = message_for("jobs", false);
    while (state.KeepRunning()) {
        for (int i = 0; i < kPipelinedMessages; ++i) publisher.publish(message, nullptr);
        received.await_more(kPipelinedMessages);
    }
    state.SetItemsProcessed(state.iterations() * kPipelinedMessages);
}

/// The benchmark's thread sends a transient message, and waits until another thread has answered.
void BM_RoundTrip(benchmark::State& state, Transport transport) {
    auto broker = leveret::Broker::start({}).value();
    auto client = connect(broker, transport);
    Counter answers;
    const auto caller = count_deliveries(client, "answers", answers);
    client.declare_queue("requests").value();
    const leveret::Message answer = message_for("answers", false);
    const auto reply = [&](leveret::Delivery request) {
        client.publish(answer, nullptr);
        request.ack();
    };
    const auto server = client.consume("requests", {}, reply).value();
    const leveret::Message request = message_for("requests", false);
    while (state.KeepRunning()) {
        client.publish(request, nullptr);
        answers.await_more(1);
    }
}

void BM_RoundTripZeroMq(benchmark::State& state) {
    void* const context = zmq_ctx_new();
    void* const server = zmq_socket(context, ZMQ_PAIR);
    void* const caller = zmq_socket(context, ZMQ_PAIR);
    if (zmq_bind(server, "inproc://bench") != 0 || zmq_connect(caller, "inproc://bench") != 0)
        throw std::runtime_error(zmq_strerror(zmq_errno()));
    // An empty message ends the thread.
    std::thread echo([server] {
        std::string body(kBodyBytes, 'x');
        while (zmq_recv(server, body.data(), body.size(), 0) > 0)
            zmq_send(server, body.data(), body.size(), 0);
    });
    std::string body(kBodyBytes, 'x');
    while (state.KeepRunning()) {
        zmq_send(caller, body.data(), body.size(), 0);
        zmq_recv(caller, body.data(), body.size(), 0);
    }
    zmq_send(caller, "", 0, 0);
    echo.join();
    zmq_close(server);
    zmq_close(caller);
    zmq_ctx_term(context);
}

/// In each iteration, every publisher's thread calls `publish`, which waits for the disk.
template <class Publish>
void run_publishers(benchmark::State& state, const Publish& publish) {
    while (state.KeepRunning()) {
        std::vector<std::jthread> threads(kPublishers);
        for (std::jthread& thread : threads) {
            thread = std::jthread([&publish] {
                for (int i = 0; i < kMessagesPerPublisher; ++i) publish();
            });
        }
    }
    state.SetItemsProcessed(state.iterations() * kPublishers * kMessagesPerPublisher);
}

void BM_Durable(benchmark::State& state, Transport transport) {
    const ScratchDirectory directory;
    auto broker = leveret::Broker::start({.data_dir = directory.path}).value();
    auto client = connect(broker, transport);
    client.declare_queue("jobs").value();
    const leveret::Message message = message_for("jobs", true);
    run_publishers(state, [&] { client.publish(message).value(); });
}

/// The publishers share one connection under a mutex. SQLite has one writer at a time anyway, and
/// separate connections would sleep in its busy handler.
void BM_DurableSqlite(benchmark::State& state) {
    const ScratchDirectory directory;
    sqlite3* database = nullptr;
    const auto check = [&database](int code, int expected = SQLITE_OK) {
        if (code != expected) throw std::runtime_error(sqlite3_errmsg(database));
    };
    check(sqlite3_open((directory.path / "queue.db").c_str(), &database));
    const char* const schema =
        "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;"
        "CREATE TABLE jobs (id INTEGER PRIMARY KEY, body BLOB)";
    check(sqlite3_exec(database, schema, nullptr, nullptr, nullptr));
    sqlite3_stmt* insert = nullptr;
    check(sqlite3_prepare_v2(database, "INSERT INTO jobs (body) VALUES (?)", -1, &insert, nullptr));
    const std::string body(kBodyBytes, 'x');
    std::mutex mutex;
    run_publishers(state, [&] {
        const std::lock_guard lock(mutex);
        check(sqlite3_bind_blob(insert, 1, body.data(), kBodyBytes, nullptr));
        check(sqlite3_step(insert), SQLITE_DONE);
        check(sqlite3_reset(insert));
    });
    sqlite3_finalize(insert);
    sqlite3_close(database);
}

/// Prints the usual table, and then ratios of the medians of each benchmark's repetitions.
class RatioReporter final : public benchmark::ConsoleReporter {
public:
    RatioReporter() : ConsoleReporter(OO_Tabular) {}

    void ReportRuns(const std::vector<Run>& runs) override {
        ConsoleReporter::ReportRuns(runs);
        for (const Run& run : runs) {
            if (run.run_type != Run::RT_Iteration) continue;
            cpu_[run.run_name.function_name].push_back(run.GetAdjustedCPUTime());
            real_[run.run_name.function_name].push_back(run.GetAdjustedRealTime());
        }
    }

    void Finalize() override {
        print(cpu_, "pipelined/in_process", "pipelined/loopback", "CPU time, goal at most 0.5");
        print(real_, "round_trip/in_process", "round_trip/zeromq", "time, goal at most 2");
        print(real_, "durable/sqlite", "durable/in_process", "time per message, goal at least 5");
    }

private:
    using Times = std::map<std::string, std::vector<double>>;

    static double median(std::vector<double> values) {
        std::ranges::sort(values);
        return values[values.size() / 2];
    }
    static void print(const Times& times, const char* above, const char* below, const char* what) {
        if (!times.contains(above) || !times.contains(below)) return;
        std::cout << above << " to " << below << ": " << std::fixed << std::setprecision(2)
                  << median(times.at(above)) / median(times.at(below)) << " (" << what << ")\n";
    }

    Times cpu_;
    Times real_;
};

template <class... Arguments>
void add(const char* name, Arguments... arguments) {
    benchmark::RegisterBenchmark(name, arguments...)
        ->UseRealTime()
        ->MeasureProcessCPUTime()
        ->Unit(benchmark::kMicrosecond);
}

}  // namespace

int main(int count, char** arguments) {
    benchmark::Initialize(&count, arguments);
    if (benchmark::ReportUnrecognizedArguments(count, arguments)) return 64;
    add("pipelined/in_process", BM_Pipelined, Transport::in_process);
    add("pipelined/loopback", BM_Pipelined, Transport::loopback);
    add("round_trip/in_process", BM_RoundTrip, Transport::in_process);
    add("round_trip/loopback", BM_RoundTrip, Transport::loopback);
    add("round_trip/zeromq", BM_RoundTripZeroMq);
    add("durable/in_process", BM_Durable, Transport::in_process);
    add("durable/loopback", BM_Durable, Transport::loopback);
    add("durable/sqlite", BM_DurableSqlite);
    RatioReporter reporter;
    benchmark::RunSpecifiedBenchmarks(&reporter);
    benchmark::Shutdown();
}
