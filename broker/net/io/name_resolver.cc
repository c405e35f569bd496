#include "broker/net/io/name_resolver.h"

#include "broker/net/io/socket_address.h"
#include "storage/named_thread.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

namespace lvt::broker {

/// The state is shared with the thread, which may outlive the resolver.
struct NameResolver::State {
    std::mutex mutex;
    std::condition_variable changed;
    EventLoop* loop = nullptr;                          // guarded by mutex; null after stop()
    bool looking_up = false;                            // guarded by mutex
    std::deque<std::pair<std::string, Resolved>> open;  // guarded by mutex
};

NameResolver::NameResolver(EventLoop& loop, LookUp look_up) : state_(std::make_shared<State>()) {
    state_->loop = &loop;
    thread_ = named_thread(
        "names", [state = state_, look_up = std::move(look_up)] { run(state, look_up); });
}

NameResolver::~NameResolver() { stop(); }

void NameResolver::resolve(std::string host, Resolved done) {
    const std::lock_guard lock(state_->mutex);
    if (!state_->loop) return;
    state_->open.emplace_back(std::move(host), std::move(done));
    state_->changed.notify_all();
}

void NameResolver::stop() {
    if (!thread_.joinable()) return;
    std::unique_lock lock(state_->mutex);
    state_->loop = nullptr;
    const auto dropped = std::exchange(state_->open, {});
    const bool blocked = state_->looking_up;
    state_->changed.notify_all();
    lock.unlock();
    if (blocked)
        thread_.detach();
    else
        thread_.join();
}

void NameResolver::run(const std::shared_ptr<State>& state, const LookUp& look_up) {
    std::unique_lock lock(state->mutex);
    while (true) {
        state->changed.wait(lock, [&] { return !state->loop || !state->open.empty(); });
        if (!state->loop) return;
        // The callback stays in the queue, so that stop() can destroy it on its own thread.
        const std::string host = state->open.front().first;
        state->looking_up = true;
        lock.unlock();
        std::vector<std::string> found = look_up(host);
        lock.lock();
        state->looking_up = false;
        // The loop stays alive while the lock is held.
        if (!state->loop) return;
        Resolved done = std::move(state->open.front().second);
        state->open.pop_front();
        state->loop->post([done = std::move(done), found = std::move(found)] { done(found); });
    }
}

std::vector<std::string> NameResolver::system_addresses(const std::string& host) {
    std::vector<std::string> found;
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* list = nullptr;
    if (::getaddrinfo(host.c_str(), nullptr, &hints, &list) != 0) return found;
    for (const addrinfo* one = list; one; one = one->ai_next) {
        sockaddr_storage storage{};
        std::copy_n(
            reinterpret_cast<const char*>(one->ai_addr),
            one->ai_addrlen,
            reinterpret_cast<char*>(&storage));
        found.push_back(socket_end(storage).address);
    }
    ::freeaddrinfo(list);
    return found;
}

}  // namespace lvt::broker
