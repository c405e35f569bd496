// This file replaces broker/net/io/event_loop.cc. Platform runs the handlers.
#include "broker/net/io/event_loop.h"

#include "protocol/base/assert.h"
#include "tests/simulation/platform/platform.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <optional>

namespace lvt::broker {

using sim::Platform;

struct EventLoop::Impl : sim::Loop {};

EventLoop::EventLoop() : impl_(std::make_unique<Impl>()) {
    impl_->host = Platform::active()->running;
    ASSERT(impl_->host != nullptr);
    Platform::active()->loops.push_back(impl_.get());
}

EventLoop::~EventLoop() {
    Platform& platform = *Platform::active();
    std::erase(platform.loops, impl_.get());
    // A handler may own a socket, whose destructor changes the list of waits.
    for (Platform::Wait& wait : platform.waits)
        if (wait.loop == impl_.get()) impl_->ready.push_back(std::move(wait.handler));
    std::erase_if(platform.waits, [this](const auto& wait) { return wait.loop == impl_.get(); });
    while (!impl_->ready.empty() || !impl_->later.empty()) {
        const auto ready = std::exchange(impl_->ready, {});
        const auto later = std::exchange(impl_->later, {});
    }
}

void EventLoop::run() { Platform::active()->park(*impl_); }

void EventLoop::run_until(const std::function<bool()>& done) { ASSERT(done()); }

void EventLoop::stop() { impl_->is_stopped = true; }

void EventLoop::post(std::move_only_function<void()> handler) {
    impl_->ready.push_back(std::move(handler));
}

void run_guarded(EventLoop& loop, const FatalHandler&) { loop.run(); }

struct WatchedSocket::Impl : std::enable_shared_from_this<Impl> {
    Impl(sim::Loop& owner, int descriptor) : loop(owner), fd(descriptor) {}

    void wait(short kind, std::shared_ptr<SocketEvents> events) {
        if (fd < 0 || (pending & kind) != 0) return;
        pending |= kind;
        auto handler = [self = shared_from_this(), kind, events = std::move(events)] {
            if (self->fd < 0) return;
            self->pending &= ~kind;
            kind == POLLIN ? events->on_readable() : events->on_writable();
        };
        Platform::active()->waits.push_back({this, fd, kind, &loop, std::move(handler)});
    }

    sim::Loop& loop;
    int fd;
    int pending = 0;
};

WatchedSocket::WatchedSocket(EventLoop& loop, int fd)
    : impl_(std::make_shared<Impl>(*loop.impl_, fd)) {}

WatchedSocket::~WatchedSocket() { close(); }

int WatchedSocket::fd() const { return impl_->fd; }

void WatchedSocket::wait_readable(std::shared_ptr<SocketEvents> events) {
    impl_->wait(POLLIN, std::move(events));
}

void WatchedSocket::wait_writable(std::shared_ptr<SocketEvents> events) {
    impl_->wait(POLLOUT, std::move(events));
}

void WatchedSocket::close() {
    if (const int fd = release(); fd >= 0) ::close(fd);
}

int WatchedSocket::release() {
    // As in Asio, a cancelled wait keeps its receiver alive until the loop gets to it.
    auto& waits = Platform::active()->waits;
    for (Platform::Wait& wait : waits)
        if (wait.socket == impl_.get()) wait.loop->ready.push_back(std::move(wait.handler));
    std::erase_if(waits, [this](const auto& wait) { return wait.socket == impl_.get(); });
    return std::exchange(impl_->fd, -1);
}

struct LoopTimer::Impl {
    sim::Loop* loop = nullptr;
    std::function<void()> handler;
    std::optional<Milliseconds> deadline = {};
    /// It counts the waits, so that the end of a replaced one is ignored.
    std::uint64_t waits = 0;
    /// It counts the deadlines in a row that had passed already.
    unsigned overdue = 0;
};

LoopTimer::LoopTimer(EventLoop& loop, std::function<void()> handler)
    : impl_(std::make_shared<Impl>(Impl{loop.impl_.get(), std::move(handler)})) {}

LoopTimer::~LoopTimer() = default;

void LoopTimer::arm_at_latest(Milliseconds deadline, Milliseconds now) {
    if (impl_->deadline && *impl_->deadline <= deadline) return;
    impl_->deadline = deadline;
    constexpr unsigned kOverdueMax = 2000;
    constexpr Milliseconds kWaitMax = std::chrono::hours(24);
    const Milliseconds left = std::clamp(deadline - now, Milliseconds(-1), kWaitMax);
    impl_->overdue = left < Milliseconds(0) ? impl_->overdue + 1 : 0;
    sim::require(impl_->overdue < kOverdueMax, "no timer keeps a processor busy");
    impl_->loop->later.emplace(
        Platform::active()->now + left + Milliseconds(1),
        [weak = std::weak_ptr(impl_), wait = ++impl_->waits] {
            const std::shared_ptr<Impl> self = weak.lock();
            if (!self || self->waits != wait) return;
            self->deadline.reset();
            self->handler();
        });
}

/// No signal reaches a simulated node.
struct SignalWatch::Impl {
    std::function<void(int)> handler;
};

SignalWatch::SignalWatch(EventLoop&, std::initializer_list<int>, std::function<void(int)> handler)
    : impl_(std::make_shared<Impl>(Impl{std::move(handler)})) {}

SignalWatch::~SignalWatch() = default;

}  // namespace lvt::broker
