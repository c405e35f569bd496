// Times the C++ and C clients of an embedded broker at a usual size and at ten times that size. The
// column per_item is the processor time of the whole process, and should be alike at both sizes.
#include "leveret/client.h"
#include "leveret/leveret_client.h"

#include <benchmark/benchmark.h>

#include <algorithm>
#include <latch>
#include <random>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

/// Returns bodies that differ in their content and their size.
std::vector<std::string> random_bodies(std::int64_t count) {
    std::mt19937_64 random(std::random_device{}());
    std::vector<std::string> bodies(static_cast<std::size_t>(count));
    for (std::string& body : bodies)
        while (body.empty() || random() % 6 != 0) body += std::to_string(random());
    return bodies;
}

struct CppSetup {
    explicit CppSetup(std::int64_t size) : bodies(random_bodies(size)) {
        client.declare_queue("jobs").value();
    }
    void fill() {
        for (const std::string& body : bodies)
            client.publish({.routing_key = "jobs", .body = body}, nullptr);
        client.flush().value();
    }
    /// Receives all messages, and keeps them unacknowledged in random order.
    void hold(bool is_transactional) {
        fill();
        std::latch left(std::ssize(bodies));
        const auto keep = [this, &left](leveret::Delivery one) {
            held.push_back(std::move(one));
            left.count_down();
        };
        consumer =
            client
                .consume("jobs", {.prefetch = UINT16_MAX, .transactional = is_transactional}, keep)
                .value();
        left.wait();
        std::ranges::shuffle(held, std::random_device{});
    }

    std::vector<std::string> bodies;
    leveret::Broker broker = leveret::Broker::start({.listen = false}).value();
    leveret::Client client = broker.connect().value();
    std::vector<leveret::Delivery> held;
    std::optional<leveret::Consumer> consumer;
};

void check(leveret_status status) {
    if (status != LEVERET_OK) throw std::runtime_error(leveret_last_error());
}

struct CSetup {
    explicit CSetup(std::int64_t size) : bodies(random_bodies(size)) {
        check(leveret_connect(broker, nullptr, &client));
        check(leveret_declare_queue(client, "jobs", 0, nullptr, nullptr));
    }
    CSetup(const CSetup&) = delete;
    CSetup& operator=(const CSetup&) = delete;
    ~CSetup() {
        leveret_close(client);
        leveret_stop(broker);
    }
    void fill() {
        for (const std::string& body : bodies) {
            leveret_message message{};
            message.routing_key = "jobs";
            message.body = body.data();
            message.size = body.size();
            check(leveret_publish_async(client, &message, nullptr, nullptr));
        }
        check(leveret_flush(client));
    }

    std::vector<std::string> bodies;
    leveret_broker* broker = leveret_start(nullptr, nullptr, 0);
    leveret_client* client = nullptr;
};

/// Registers a case, of which only `timed` is measured. Each iteration has a new broker.
template <class Setup>
void add_case(const char* name, std::int64_t size, void (*prepare)(Setup&), void (*timed)(Setup&)) {
    const auto run = [prepare, timed](benchmark::State& state) {
        std::optional<Setup> setup;
        while (state.KeepRunning()) {
            state.PauseTiming();
            prepare(setup.emplace(state.range()));
            state.ResumeTiming();
            timed(*setup);
        }
        using benchmark::Counter;
        state.counters["per_item"] = Counter(
            static_cast<double>(state.range()),
            Counter::kIsIterationInvariantRate | Counter::kInvert);
    };
    benchmark::RegisterBenchmark(name, run)
        ->Arg(size)
        ->Arg(10 * size)
        ->Iterations(3)
        ->MeasureProcessCPUTime()
        ->Unit(benchmark::kMillisecond);
}

void consume(CppSetup& setup) {
    std::latch left(std::ssize(setup.bodies));
    const auto handle = [&left](leveret::Delivery one) {
        one.ack();
        left.count_down();
    };
    const leveret::Consumer consumer = setup.client.consume("jobs", {}, handle).value();
    left.wait();
}

void get(CppSetup& setup) {
    while (auto one = setup.client.get("jobs").value()) one->ack();
}

void ack_held(CppSetup& setup) {
    for (leveret::Delivery& one : setup.held) one.ack();
    setup.client.close().value();
}

void commit_held(CppSetup& setup) {
    leveret::Transaction transaction = setup.client.transaction();
    for (leveret::Delivery& one : setup.held) transaction.ack(std::move(one));
    transaction.commit().value();
}

void request(CppSetup& setup) {
    const auto answer = [](leveret::Delivery one) { (void)one.reply({.body = "done"}); };
    const leveret::Consumer server = setup.client.consume("jobs", {}, answer).value();
    std::vector<leveret::Call<leveret::Message>> calls;
    calls.reserve(setup.bodies.size());
    for (const std::string& body : setup.bodies)
        calls.push_back(setup.client.async_request(
            {.routing_key = "jobs", .body = body}, std::chrono::minutes(1)));
    for (leveret::Call<leveret::Message>& call : calls) std::move(call).wait().value();
}

void declare_and_bind(CppSetup& setup) {
    for (const std::string& body : setup.bodies) {
        const std::string name = body.substr(0, 40);
        setup.client.declare_queue(name).value();
        setup.client.bind({.exchange = "amq.topic", .queue = name, .routing_key = name}).value();
    }
}

void consume_in_c(CSetup& setup) {
    std::latch left(std::ssize(setup.bodies));
    const auto handle = [](void* context, leveret_delivery* one) {
        benchmark::DoNotOptimize(leveret_delivery_message(one));
        leveret_ack(one);
        static_cast<std::latch*>(context)->count_down();
    };
    leveret_consumer* consumer = nullptr;
    check(leveret_consume(setup.client, "jobs", nullptr, handle, &left, &consumer));
    left.wait();
    leveret_cancel(consumer);
}

void get_in_c(CSetup& setup) {
    for (std::size_t left = setup.bodies.size(); left > 0; --left) {
        leveret_delivery* one = nullptr;
        check(leveret_get(setup.client, "jobs", 0, &one));
        leveret_ack(one);
    }
}

}  // namespace

int main(int argc, char** argv) {
    const auto nothing = [](auto& /*setup*/) {};
    const auto fill = [](auto& setup) { setup.fill(); };
    add_case<CppSetup>("cpp/publish", 6000, nothing, fill);
    add_case<CppSetup>("cpp/consume", 6000, fill, consume);
    add_case<CppSetup>("cpp/get", 1000, fill, get);
    add_case<CppSetup>(
        "cpp/ack_in_random_order", 6000, [](CppSetup& setup) { setup.hold(false); }, ack_held);
    add_case<CppSetup>(
        "cpp/commit_acks", 2000, [](CppSetup& setup) { setup.hold(true); }, commit_held);
    add_case<CppSetup>("cpp/open_requests", 1000, nothing, request);
    add_case<CppSetup>("cpp/declare_and_bind", 500, nothing, declare_and_bind);
    add_case<CSetup>("c/publish", 6000, nothing, fill);
    add_case<CSetup>("c/consume", 6000, fill, consume_in_c);
    add_case<CSetup>("c/get", 1000, fill, get_in_c);
    benchmark::Initialize(&argc, argv);
    benchmark::RunSpecifiedBenchmarks();
}
