#include "broker/node/condition_timer.h"

#include <utility>

namespace lvt::broker {

namespace {

constexpr Milliseconds kConditionInterval{50};

Milliseconds condition_now() { return SystemClock().now().monotonic; }

}  // namespace

void ConditionTimer::await(
    Milliseconds timeout, std::function<bool()> holds, std::function<void(bool)> done) {
    const Milliseconds now = condition_now();
    awaited_.push_back({now + timeout, std::move(holds), std::move(done)});
    timer_.arm_at_latest(now, now);
}

void ConditionTimer::check() {
    const Milliseconds now = condition_now();
    std::vector<Awaited> left;
    for (Awaited& one : std::exchange(awaited_, {})) {
        const bool holds = one.holds();
        if (holds || now >= one.deadline)
            one.done(holds);
        else
            left.push_back(std::move(one));
    }
    // A callback may have added new conditions to awaited_.
    for (Awaited& one : left) awaited_.push_back(std::move(one));
    if (!awaited_.empty()) timer_.arm_at_latest(now + kConditionInterval, now);
}

}  // namespace lvt::broker
