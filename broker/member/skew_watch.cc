#include "broker/member/skew_watch.h"

#include <chrono>
#include <utility>

namespace lvt::broker {

namespace {

constexpr Milliseconds kSkewCheckInterval{2000};
/// A reading is up to three seconds old when it is compared.
constexpr Milliseconds kSkewTolerance{5000};
/// A single reading can be late because a node or a link stalled.
constexpr int kSkewedReadingsToWarn = 3;

}  // namespace

SkewWatch::SkewWatch(
    EventLoop& loop, const Clock& clock, LogSink& log, std::function<Readings()> read)
    : clock_(clock), log_(log), read_(std::move(read)), timer_(loop, [this] { check(); }) {
    loop.post([this] { check(); });
}

void SkewWatch::check() {
    const Time now = clock_.now();
    const Readings readings = read_();
    std::erase_if(members_, [&](const auto& member) { return !readings.contains(member.first); });
    for (const auto& [name, reading] : readings) {
        Member& member = members_[name];
        // A reading that repeats says nothing about the member's clock.
        if (std::exchange(member.reading, reading) != reading)
            compare(name, member, reading - now.wall);
    }
    timer_.arm_at_latest(now.monotonic + kSkewCheckInterval, now.monotonic);
}

void SkewWatch::compare(const std::string& name, Member& member, Milliseconds skew) {
    if (std::chrono::abs(skew) <= kSkewTolerance) {
        if (std::exchange(member.skewed, 0) == kSkewedReadingsToWarn)
            log_.log(LogLevel::info, "cluster: the clock of {} agrees with this node's", name);
    } else if (member.skewed < kSkewedReadingsToWarn && ++member.skewed == kSkewedReadingsToWarn) {
        log_.log(
            LogLevel::warning,
            "cluster: the clock of {} is about {} s {} this node's; after a failover, messages "
            "expire too early or too late by that much",
            name,
            std::chrono::round<std::chrono::seconds>(std::chrono::abs(skew)).count(),
            skew.count() > 0 ? "ahead of" : "behind");
    }
}

}  // namespace lvt::broker
