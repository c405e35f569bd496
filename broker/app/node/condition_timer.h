// ConditionTimer: looks now and then whether what was asked for has come about, for those who wait for it. The core's thread only.
#pragma once

#include "broker/net/io/event_loop.h"
#include "protocol/base/clock.h"

#include <functional>
#include <vector>

namespace lvt::broker {

class ConditionTimer {
public:
    explicit ConditionTimer(EventLoop& loop) : timer_(loop, [this] { look(); }) {}

    /// `done` is called once, later: true as soon as `holds()`, false where it does not in time.
    void await(Milliseconds patience, std::function<bool()> holds, std::function<void(bool)> done);

private:
    struct Awaited {
        Milliseconds gives_up_at;
        std::function<bool()> holds;
        std::function<void(bool)> done;
    };

    void look();

    std::vector<Awaited> awaited_;
    LoopTimer timer_;
};

}  // namespace lvt::broker
