// EventLoop: one thread's Boost.Asio io_context, with its sockets, timers and signals.
//
// The loop only reports that a socket is ready. Its owner then reads or writes without blocking, so
// idle connections hold no buffers. Only event_loop.cc includes Asio, which is slow to compile.
#pragma once

#include "protocol/base/clock.h"
#include "protocol/base/result.h"

#include <functional>
#include <initializer_list>
#include <memory>

namespace lvt::broker {

/// Receives the readiness of a file descriptor. The loop keeps it alive while a wait is pending.
/// A call can be spurious, so the following read or write may still fail with EAGAIN.
class SocketEvents {
public:
    virtual ~SocketEvents() = default;
    virtual void on_readable() = 0;
    virtual void on_writable() = 0;
};

class EventLoop {
public:
    EventLoop();
    EventLoop(const EventLoop&) = delete;
    EventLoop& operator=(const EventLoop&) = delete;
    ~EventLoop();

    /// Runs handlers until stop(). What a handler throws comes out of here.
    void run();
    /// Runs handlers until `done` returns true after one of them. The loop can run again afterwards.
    void run_until(const std::function<bool()>& done);
    /// Any thread. Handlers that have not run are dropped with the loop.
    void stop();
    /// Any thread. Runs in run(), in the order of posting.
    void post(std::move_only_function<void()> handler);

private:
    friend class WatchedSocket;
    friend class LoopTimer;
    friend class SignalWatch;
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

/// Receives the error that ended a thread, a store or a broker. Each source calls it at most once,
/// on any thread.
using FatalHandler = std::function<void(Error)>;

/// Runs the loop until it is stopped. An exception, such as a failed ASSERT, goes to `on_fatal`.
void run_guarded(EventLoop& loop, const FatalHandler& on_fatal);

/// A non-blocking file descriptor, closed with it. The loop's thread only.
class WatchedSocket {
public:
    /// Owns `fd` from here on.
    WatchedSocket(EventLoop& loop, int fd);
    WatchedSocket(const WatchedSocket&) = delete;
    WatchedSocket& operator=(const WatchedSocket&) = delete;
    ~WatchedSocket();

    /// -1 once closed.
    int fd() const;
    /// Calls on_readable() once, as soon as there is input, the end of the file or an error.
    /// Does nothing while such a wait is pending.
    void wait_readable(std::shared_ptr<SocketEvents> events);
    /// One on_writable().
    void wait_writable(std::shared_ptr<SocketEvents> events);
    /// Pending waits are dropped without a call.
    void close();
    /// The same, but the descriptor stays open and belongs to the caller. -1 once closed.
    [[nodiscard]] int release();

private:
    struct Impl;
    std::shared_ptr<Impl> impl_;
};

/// Calls its handler once for each arm_at_latest(). Only the loop's thread may use it, and it must
/// not outlive the loop.
class LoopTimer {
public:
    LoopTimer(EventLoop& loop, std::function<void()> handler);
    LoopTimer(const LoopTimer&) = delete;
    LoopTimer& operator=(const LoopTimer&) = delete;
    ~LoopTimer();

    /// Not later than `deadline` (monotonic); replaces an earlier arm() only if it is due sooner, so that the handler looks
    /// for itself what is due. At once where the deadline has passed.
    void arm_at_latest(Milliseconds deadline, Milliseconds now);

private:
    struct Impl;
    std::shared_ptr<Impl> impl_;
};

/// Catches signals and reports each on the loop's thread. Signal handlers belong to the whole
/// process, so an embedded broker must not use this. It must not outlive the loop.
class SignalWatch {
public:
    SignalWatch(
        EventLoop& loop, std::initializer_list<int> signals, std::function<void(int)> handler);
    SignalWatch(const SignalWatch&) = delete;
    SignalWatch& operator=(const SignalWatch&) = delete;
    ~SignalWatch();

private:
    struct Impl;
    std::shared_ptr<Impl> impl_;
};

}  // namespace lvt::broker
