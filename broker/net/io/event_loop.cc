#include "broker/net/io/event_loop.h"

#include "protocol/base/assert.h"

#include <boost/asio/basic_signal_set.hpp>
#include <boost/asio/basic_waitable_timer.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/basic_stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <exception>
#include <optional>
#include <utility>

namespace lvt::broker {

namespace {

namespace asio = boost::asio;

/// Naming the executor avoids the type erasure of Asio's default one in every operation.
using AsioExecutor = asio::io_context::executor_type;
using AsioDescriptor = asio::posix::basic_stream_descriptor<AsioExecutor>;
using AsioTimer = asio::basic_waitable_timer<
    std::chrono::steady_clock, asio::wait_traits<std::chrono::steady_clock>, AsioExecutor>;
using AsioError = boost::system::error_code;

/// Asio counts nanoseconds, so a much longer wait would overflow.
constexpr Milliseconds kTimerWaitMax = std::chrono::hours(24 * 365);

}  // namespace

struct EventLoop::Impl {
    /// With a concurrency hint of 1, posts of other threads could overtake the loop's own.
    asio::io_context context;
    asio::executor_work_guard<AsioExecutor> work{context.get_executor()};
};

EventLoop::EventLoop() : impl_(std::make_unique<Impl>()) {
    // Asio opens its own descriptors with the first I/O object. Later there may be none left.
    const AsioTimer first(impl_->context);
}

EventLoop::~EventLoop() = default;

void EventLoop::run() { impl_->context.run(); }

void EventLoop::run_until(const std::function<bool()>& done) {
    while (!done() && impl_->context.run_one() > 0) {
    }
}

void EventLoop::stop() { impl_->context.stop(); }

void EventLoop::post(std::move_only_function<void()> handler) {
    asio::post(impl_->context, std::move(handler));
}

void run_guarded(EventLoop& loop, const FatalHandler& on_fatal) {
    try {
        loop.run();
    } catch (const std::exception& failure) {
        on_fatal(error_of(failure, "internal error"));
    }
}

/// Pending waits share this state, because Asio cannot cancel a completion that is already queued.
struct WatchedSocket::Impl : std::enable_shared_from_this<Impl> {
    Impl(asio::io_context& context, int fd) : context(context), fd(fd) {}

    bool& is_pending(AsioDescriptor::wait_type type) {
        return type == AsioDescriptor::wait_read ? read_pending : write_pending;
    }

    void wait(AsioDescriptor::wait_type type, std::shared_ptr<SocketEvents> events) {
        if (fd < 0) return;
        if (!descriptor) descriptor.emplace(context, fd);
        if (std::exchange(is_pending(type), true)) return;
        // An error counts as readiness. The owner's next read or write reports it.
        descriptor->async_wait(
            type, [self = shared_from_this(), type, events = std::move(events)](const AsioError&) {
                if (self->fd < 0) return;
                self->is_pending(type) = false;
                type == AsioDescriptor::wait_read ? events->on_readable() : events->on_writable();
            });
    }

    asio::io_context& context;
    int fd;
    /// The first wait registers the socket with Asio. Until then, any thread may close it.
    std::optional<AsioDescriptor> descriptor;
    bool read_pending = false;
    bool write_pending = false;
};

WatchedSocket::WatchedSocket(EventLoop& loop, int fd)
    : impl_(std::make_shared<Impl>(loop.impl_->context, fd)) {}

WatchedSocket::~WatchedSocket() { close(); }

int WatchedSocket::fd() const { return impl_->fd; }

void WatchedSocket::wait_readable(std::shared_ptr<SocketEvents> events) {
    impl_->wait(AsioDescriptor::wait_read, std::move(events));
}

void WatchedSocket::wait_writable(std::shared_ptr<SocketEvents> events) {
    impl_->wait(AsioDescriptor::wait_write, std::move(events));
}

void WatchedSocket::close() {
    if (const int fd = release(); fd >= 0) ::close(fd);
}

int WatchedSocket::release() {
    if (impl_->descriptor) {
        impl_->descriptor->release();
        impl_->descriptor.reset();
    }
    return std::exchange(impl_->fd, -1);
}

struct LoopTimer::Impl {
    Impl(asio::io_context& context, std::function<void()> handler)
        : timer(context), handler(std::move(handler)) {}

    AsioTimer timer;
    std::function<void()> handler;
    /// The deadline of the pending wait, by the caller's clock.
    std::optional<Milliseconds> deadline;
    /// Counts the waits, so that the completion of a replaced one is ignored.
    std::uint64_t waits = 0;
};

LoopTimer::LoopTimer(EventLoop& loop, std::function<void()> handler)
    : impl_(std::make_shared<Impl>(loop.impl_->context, std::move(handler))) {}

LoopTimer::~LoopTimer() = default;

void LoopTimer::arm_at_latest(Milliseconds deadline, Milliseconds now) {
    if (impl_->deadline && *impl_->deadline <= deadline) return;
    impl_->deadline = deadline;
    // The wait is relative, so the caller may use any clock. It lasts one millisecond longer,
    // because clocks are read in whole milliseconds.
    const Milliseconds left = std::clamp(deadline - now, Milliseconds(-1), kTimerWaitMax);
    impl_->timer.expires_after(left + Milliseconds(1));
    impl_->timer.async_wait([weak = std::weak_ptr(impl_), wait = ++impl_->waits](const AsioError&) {
        const std::shared_ptr<Impl> self = weak.lock();
        if (!self || self->waits != wait) return;
        self->deadline.reset();
        self->handler();
    });
}

struct SignalWatch::Impl : std::enable_shared_from_this<Impl> {
    Impl(asio::io_context& context, std::function<void(int)> handler)
        : signals(context), handler(std::move(handler)) {}

    void wait() {
        signals.async_wait([weak = weak_from_this()](const AsioError& error, int signal) {
            const std::shared_ptr<Impl> self = weak.lock();
            if (!self || error) return;
            self->wait();
            self->handler(signal);
        });
    }

    asio::basic_signal_set<AsioExecutor> signals;
    std::function<void(int)> handler;
};

SignalWatch::SignalWatch(
    EventLoop& loop, std::initializer_list<int> signals, std::function<void(int)> handler)
    : impl_(std::make_shared<Impl>(loop.impl_->context, std::move(handler))) {
    for (const int signal : signals) impl_->signals.add(signal);
    impl_->wait();
}

SignalWatch::~SignalWatch() = default;

}  // namespace lvt::broker
