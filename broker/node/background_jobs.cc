#include "broker/node/background_jobs.h"

#include "storage/named_thread.h"

#include <chrono>
#include <future>
#include <memory>

namespace lvt::broker {

void BackgroundJobs::start(const char* name, std::function<void()> job) {
    threads_.push_back(named_thread(name, std::move(job)));
}

bool BackgroundJobs::ask(std::function<void(Reply)> request) {
    const auto promise = std::make_shared<std::promise<bool>>();
    std::future<bool> reply = promise->get_future();
    loop_.post([promise, request = std::move(request)] {
        request([promise](bool succeeded) { promise->set_value(succeeded); });
    });
    // A loop that has stopped never replies.
    while (reply.wait_for(std::chrono::milliseconds(100)) != std::future_status::ready)
        if (is_stopping_) return false;
    return reply.get();
}

}  // namespace lvt::broker
