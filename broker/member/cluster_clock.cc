#include "broker/member/cluster_clock.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace lvt::broker {
namespace {

constexpr int kDifferingChecksToCorrect = 3;

bool clocks_agree(Milliseconds one, Milliseconds other) {
    return std::chrono::abs(one - other) <= ClusterClock::kTolerance;
}

}  // namespace

void ClusterClock::take_readings(Milliseconds now, const std::vector<PeerFacts>& peers) {
    const auto offset = [now](std::uint64_t ms) {
        return Milliseconds(static_cast<std::int64_t>(ms)) - now;
    };
    std::map<cluster::NodeId, Reading> readings;
    for (const PeerFacts& peer : peers) {
        if (!peer.running || !peer.facts || peer.facts->message_clock_ms == 0) continue;
        const ToldFacts& facts = *peer.facts;
        const auto known = readings_.find(peer.id);
        // A repeated report is stale, so the earlier reading stays.
        const bool repeats =
            known != readings_.end() && known->second.reported_ms == facts.clock_ms;
        readings[peer.id] = repeats ? known->second
                                    : Reading{
                                          offset(facts.message_clock_ms),
                                          offset(facts.clock_ms),
                                          offset(facts.uptime_ms),
                                          facts.message_clock_in_use,
                                          facts.clock_ms};
    }
    readings_ = std::move(readings);
}

Milliseconds ClusterClock::median(const Reading& own, Milliseconds Reading::* clock) const {
    std::vector<Reading> all{own};
    for (const auto& [id, reading] : readings_) all.push_back(reading);
    std::ranges::sort(all, {}, clock);
    const Reading& lower = all[(all.size() - 1) / 2];
    const Reading& upper = all[all.size() / 2];
    return (lower.uptime > upper.uptime ? lower : upper).*clock;
}

std::optional<Milliseconds> ClusterClock::check(
    const Own& own, const std::vector<PeerFacts>& peers) {
    const Milliseconds now = own.now.monotonic;
    take_readings(now, peers);
    const bool is_first = std::exchange(is_first_, false);
    // The clock of a member that has been running takes precedence over that of one that starts.
    const Milliseconds uptime = is_first ? Milliseconds::min() : own.uptime - now;
    const Reading self{own.message_time - now, own.now.wall - now, uptime};
    Milliseconds target = median(self, &Reading::message);
    const Milliseconds wall = median(self, &Reading::wall);
    in_use_ = clocks_agree(target, wall) || own.has_timed_messages();
    const bool all_report = readings_.size() == peers.size();
    if (!in_use_ && all_report &&
        std::ranges::none_of(readings_, [](const auto& one) { return one.second.in_use; }))
        target = wall;
    if (clocks_agree(self.message, target)) {
        differing_checks_ = 0;
        return std::nullopt;
    }
    if (!is_first && ++differing_checks_ < kDifferingChecksToCorrect) return std::nullopt;
    differing_checks_ = 0;
    // This node's system clock is more precise than a reading.
    return now + (clocks_agree(self.wall, target) ? self.wall : target);
}

}  // namespace lvt::broker
