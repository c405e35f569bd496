// SkewWatch warns when the system clock of another member differs from this node's. A new leader
// judges the age of replicated messages by its own clock, so a skew changes their TTLs.
#pragma once

#include "broker/net/io/event_loop.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"

#include <functional>
#include <map>
#include <string>

namespace lvt::broker {

/// It runs on the loop's thread.
class SkewWatch {
public:
    /// The system clock that each other running member last reported, by the member's name.
    using Readings = std::map<std::string, Milliseconds>;

    /// `loop`, `clock` and `log` must outlive it, and the loop must stop before it is destroyed.
    SkewWatch(EventLoop& loop, const Clock& clock, LogSink& log, std::function<Readings()> read);

private:
    struct Member {
        Milliseconds reading{0};
        /// The number of consecutive readings that were outside the tolerance.
        int skewed = 0;
    };

    void check();
    void compare(const std::string& name, Member& member, Milliseconds skew);

    const Clock& clock_;
    LogSink& log_;
    std::function<Readings()> read_;
    std::map<std::string, Member> members_;
    LoopTimer timer_;
};

}  // namespace lvt::broker
