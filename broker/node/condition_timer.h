// ConditionTimer polls conditions on behalf of the requests that wait for them. It runs on the
// core's thread.
#pragma once

#include "broker/net/io/event_loop.h"
#include "protocol/base/clock.h"

#include <functional>
#include <vector>

namespace lvt::broker {

class ConditionTimer {
public:
    explicit ConditionTimer(EventLoop& loop) : timer_(loop, [this] { check(); }) {}

    /// Calls `done` once, after it returns: with true as soon as `holds()`, or with false after the
    /// timeout.
    void await(Milliseconds timeout, std::function<bool()> holds, std::function<void(bool)> done);

private:
    struct Awaited {
        Milliseconds deadline;
        std::function<bool()> holds;
        std::function<void(bool)> done;
    };

    void check();

    std::vector<Awaited> awaited_;
    LoopTimer timer_;
};

}  // namespace lvt::broker
