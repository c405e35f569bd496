// A job queue inside one program. It reads one job per line, and works on the jobs in order.
// A job that it has reported as accepted is done at least once, even if the program is killed.
//
//     job_queue DIRECTORY-OR-URL [MILLISECONDS-PER-JOB]
#include <leveret/client.h>

#include <chrono>
#include <exception>
#include <future>
#include <iostream>
#include <optional>
#include <random>
#include <string>
#include <syncstream>
#include <thread>

namespace {

void say(std::string_view what, std::string_view job) {
    std::osyncstream(std::cout) << what << ' ' << job << '\n' << std::flush;
}

void run(leveret::Client& client, std::chrono::milliseconds work_time) {
    client.declare_queue("jobs").value();

    // A message with this ID follows the last job of this run. Those of killed runs are skipped.
    const std::string last = std::to_string(std::random_device()());
    std::promise<void> finished;
    const auto work = [&](leveret::Delivery job) {
        const std::string id = job.properties().message_id;
        if (id.empty()) {
            std::this_thread::sleep_for(work_time);
            say("done", job.body());
        }
        // The ack follows the work, so a kill in between repeats the job instead of losing it.
        job.ack();
        if (id == last) finished.set_value();
    };
    const leveret::Consumer worker = client.consume("jobs", {.prefetch = 10}, work).value();

    for (std::string line; std::getline(std::cin, line);) {
        client.publish({.routing_key = "jobs", .body = line}).value();
        say("accepted", line);  // The job is on disk now.
    }
    client.publish({.routing_key = "jobs", .properties = {.message_id = last}}).value();
    finished.get_future().wait();
    client.close().value();
}

}  // namespace

int main(int count, char** arguments) {
    if (count < 2 || count > 3) {
        std::cerr << "usage: job_queue DIRECTORY-OR-URL [MILLISECONDS-PER-JOB]\n";
        return 64;
    }
    try {
        const std::string place = arguments[1];
        std::optional<leveret::Broker> broker;
        if (place.find("://") == std::string::npos)
            broker = leveret::Broker::start({.data_dir = place, .listen = false}).value();
        auto client = (broker ? broker->connect() : leveret::Client::connect(place)).value();
        run(client, std::chrono::milliseconds(count == 3 ? std::stoi(arguments[2]) : 100));
    } catch (const std::exception& failure) {
        std::cerr << "job_queue: " << failure.what() << '\n';
        return 1;
    }
}
