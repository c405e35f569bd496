// Takes one amount per line through three stages: pipeline DIRECTORY
// Each job that it has accepted ends once in the queue "outbox" or "dead", even after kill -9.
#include <leveret/client.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <iostream>
#include <print>
#include <thread>

using namespace std::chrono_literals;

std::string check(const leveret::Delivery& job) {
    if (job.body().find_first_not_of("0123456789") != std::string_view::npos)
        throw std::runtime_error("no amount");
    return std::string(job.body());
}

std::string charge(const leveret::Delivery& job) {
    if (job.body().ends_with('7') && job.attempts() < 3) throw std::runtime_error("bank is busy");
    return std::format("{} paid", job.body());
}

std::string ship(const leveret::Delivery& job) { return std::format("{} shipped", job.body()); }

leveret::Consumer start_stage(
    leveret::Client& client, const char* from, auto work, const char* to) {
    const leveret::QueueOptions retries{
        .max_attempts = 5, .backoff = {.min = 20ms, .max = 1s}, .dead_letter_queue = "dead"};
    client.declare_queue(from, retries).value();
    // If the handler throws, the broker holds the job for its back-off, or moves it to "dead".
    const auto handler = [&client, work, to](leveret::Delivery job) {
        leveret::Transaction step = client.transaction();
        step.publish({.routing_key = to, .body = work(job)});
        step.ack(std::move(job));
        step.commit().value();  // The job leaves one queue and enters the next, or does neither.
    };
    return client.consume(from, {.transactional = true}, handler).value();
}

bool has_work(const leveret::QueueStatus& queue) {
    return queue.consumers > 0 && queue.ready + queue.unacknowledged > 0;
}

int main(int count, char** arguments) try {
    if (count != 2) throw std::invalid_argument("usage: pipeline DIRECTORY");
    static std::atomic<bool> is_stopped = false;
    struct sigaction stop{};  // Without SA_RESTART, the signal also ends a wait for input.
    stop.sa_handler = [](int) { is_stopped = true; };
    for (const int number : {SIGINT, SIGTERM}) sigaction(number, &stop, nullptr);

    auto broker = leveret::Broker::start({.data_dir = arguments[1], .listen = false}).value();
    const auto warn = [](const leveret::Error& error) { std::println(stderr, "{}", error); };
    auto client = broker.connect({.on_error = warn}).value();
    client.declare_queue("outbox").value();
    const leveret::Consumer stages[] = {
        start_stage(client, "ship", ship, "outbox"),
        start_stage(client, "charge", charge, "ship"),
        start_stage(client, "check", check, "charge")};

    for (std::string line; !is_stopped && std::getline(std::cin, line);) {
        client.publish({.routing_key = "check", .body = line}).value();
        std::cout << "accepted " + line + '\n' << std::flush;  // The job is on disk now.
    }
    while (!is_stopped && std::ranges::any_of(broker.list_queues().value(), has_work))
        std::this_thread::sleep_for(20ms);
    client.close().value();  // Running handlers finish. The other jobs wait for the next start.
} catch (const std::exception& failure) {
    std::println(stderr, "pipeline: {}", failure.what());
    return 1;
}
