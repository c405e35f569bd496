#include "tests/simulation/platform/platform.h"

#include "protocol/base/assert.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

namespace lvt::broker::sim {
namespace {

/// Time also passes while the nodes are busy.
constexpr int kRoundsPerMillisecond = 20;

Platform* active_platform = nullptr;

/// The nodes sync small files often, so their directories are in memory where that is possible.
std::filesystem::path make_directory() {
    const std::filesystem::path parent =
        ::access("/dev/shm", W_OK) == 0 ? "/dev/shm" : std::filesystem::temp_directory_path();
    std::string name = parent / "leveret-simulation-XXXXXX";
    ASSERT(::mkdtemp(name.data()) != nullptr);
    return name;
}

/// It calls a function when its thread has ended.
struct ThreadEnd {
    ~ThreadEnd() { call(); }
    std::function<void()> call;
};

}  // namespace

Platform::Platform(std::uint64_t seed) : random(seed), directory_(make_directory()) {
    ASSERT(std::exchange(active_platform, this) == nullptr);
}

Platform::~Platform() {
    active_platform = nullptr;
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
}

Platform* Platform::active() { return active_platform; }

Host& Platform::add_host() {
    const auto number = static_cast<unsigned>(hosts_.size());
    return hosts_.emplace_back(number, directory_ / std::to_string(number));
}

void Platform::pass(Milliseconds duration) {
    const Milliseconds end = now + duration;
    for (int rounds = 1; now < end; ++rounds) {
        poll_sockets();
        if (!run_handlers())
            now = next_event(end);
        else if (rounds % kRoundsPerMillisecond == 0)
            ++now;
    }
}

void Platform::poll_sockets() {
    std::vector<pollfd> polled;
    polled.reserve(waits.size());
    const bool has_partition = std::ranges::any_of(hosts_, &Host::is_cut_off);
    for (const Wait& wait : waits) {
        const bool is_cut =
            has_partition && are_separated(wait.loop->host, sockets[wait.fd].remote);
        polled.push_back({is_cut ? -1 : wait.fd, wait.events, 0});
    }
    if (::poll(polled.data(), polled.size(), 0) <= 0) return;
    for (std::size_t i = 0; i < polled.size(); ++i) {
        if (polled[i].revents == 0) continue;
        Loop& loop = *std::exchange(waits[i].loop, nullptr);
        loop.later.emplace(now + loop.host->latency, std::move(waits[i].handler));
    }
    std::erase_if(waits, [](const Wait& wait) { return wait.loop == nullptr; });
}

bool Platform::run_handlers() {
    bool has_run = false;
    const std::size_t first = below(loops.size() + 1);
    for (std::size_t i = 0; i < loops.size(); ++i) {
        Loop& loop = *loops[(first + i) % loops.size()];
        if (loop.is_stopped || now < loop.host->paused_until) continue;
        while (!loop.later.empty() && loop.later.begin()->first <= now)
            loop.ready.push_back(std::move(loop.later.extract(loop.later.begin()).mapped()));
        if (loop.ready.empty()) continue;
        running = loop.host;
        for (auto count = 1 + below(16); count > 0 && !loop.ready.empty(); --count) {
            auto handler = std::move(loop.ready.front());
            loop.ready.pop_front();
            handler();
            if (loop.is_stopped) break;
        }
        running = nullptr;
        has_run = true;
    }
    return has_run;
}

Milliseconds Platform::next_event(Milliseconds limit) const {
    for (const Loop* const loop : loops) {
        if (loop->is_stopped || (loop->ready.empty() && loop->later.empty())) continue;
        const Milliseconds due = loop->ready.empty() ? loop->later.begin()->first : now;
        limit = std::min(limit, std::max(due, loop->host->paused_until));
    }
    return limit;
}

void Platform::start_process(Host& host, const std::function<bool()>& start) {
    std::unique_lock lock(mutex_);
    threads_[&host] = {};
    lock.unlock();
    running = &host;
    const bool has_started = start();
    running = nullptr;
    if (!has_started) return;
    // A node creates the core's loop first.
    const Loop* const core = *std::ranges::find(loops, &host, &Loop::host);
    lock.lock();
    changed_.wait(lock, [&] { return threads_[&host].parked.contains(core); });
}

void Platform::park(const Loop& loop) {
    const Host* const host = loop.host;
    // A thread has more to do after its loop, and nothing else may run meanwhile.
    thread_local const ThreadEnd end{[this, host, &loop] {
        ending_mutex_.unlock();
        const std::lock_guard lock(mutex_);
        threads_[host].parked.erase(&loop);
        changed_.notify_all();
    }};
    std::unique_lock lock(mutex_);
    threads_[host].parked.insert(&loop);
    changed_.notify_all();
    changed_.wait(lock, [&] { return threads_[host].are_released; });
    lock.unlock();
    ending_mutex_.lock();
}

void Platform::end_process(Host& host) {
    for (Loop* const loop : loops)
        if (loop->host == &host) loop->is_stopped = true;
    for (const auto& [fd, socket] : sockets)
        if (socket.owner == &host) ::shutdown(fd, SHUT_RDWR);
    std::unique_lock lock(mutex_);
    threads_[&host].are_released = true;
    changed_.notify_all();
    changed_.wait(lock, [&] { return threads_[&host].parked.empty(); });
}

void Platform::reset_links(const Host& host) {
    for (const auto& [fd, socket] : sockets)
        if (socket.owner == &host && socket.remote != nullptr) ::shutdown(fd, SHUT_RDWR);
}

}  // namespace lvt::broker::sim
