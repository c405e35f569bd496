// MainLoop is the event loop of the process's main thread, which waits for a reason to stop.
#pragma once

#include "broker/net/io/event_loop.h"

#include <functional>
#include <memory>

namespace lvt::broker {

/// Construct it after the last fork and before the first thread. It blocks the signals that it
/// handles, and threads inherit that mask, so no signal interrupts their system calls.
class MainLoop {
public:
    /// The end of the descriptor `input` is a reason to stop, unless it is -1. SIGHUP calls
    /// `on_hangup`.
    MainLoop(int input, std::function<void()> on_hangup);

    /// Ends wait_for_stop(). Any thread may call it.
    void request_stop();
    /// Makes wait_for_stop() call its `on_ready`. Any thread may call it.
    void report_ready();
    /// Returns after SIGTERM, SIGINT, request_stop() or the end of the input. It calls `on_late` if
    /// report_ready() has not been called within ten seconds.
    void wait_for_stop(const std::function<void()>& on_ready, const std::function<void()>& on_late);

private:
    class Input;

    int input_;
    std::function<void()> on_hangup_;
    std::function<void()> on_ready_;
    bool stop_requested_ = false;
    EventLoop loop_;
    SignalWatch signals_;
};

}  // namespace lvt::broker
