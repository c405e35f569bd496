#include "cluster/raft/leader_lease.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <vector>

namespace lvt::cluster {

namespace {

constexpr std::uint16_t kKnown = 0x8000;
constexpr std::uint16_t kTimeBits = 0x7ffe;
constexpr std::uint64_t kTimeMask = (std::uint64_t{1} << 30) - 1;
constexpr std::uint64_t kForEver = std::numeric_limits<std::uint64_t>::max();

/// Returns 0 if the words carry no time.
std::uint64_t time_in(const EngineWords& words) {
    return (std::uint64_t{words.features} & kTimeBits) << 15 | words.capacity;
}

}  // namespace

void LeaderLease::begin(std::uint64_t now_ms) {
    leads_since_ms_ = now_ms;
    answered_.clear();
}

void LeaderLease::stamp(EngineWords& words, std::uint64_t now_ms) {
    // The value 0 is reserved for a missing time.
    const std::uint64_t time = std::max<std::uint64_t>(now_ms & kTimeMask, 1);
    words.features = static_cast<std::uint16_t>(kKnown | (time >> 15 & kTimeBits));
    words.capacity = static_cast<std::uint16_t>(time);
}

void LeaderLease::repeat(EngineWords& words, bool is_stale) const {
    const EngineWords heard = is_stale ? EngineWords() : received_;
    words.features =
        static_cast<std::uint16_t>(kKnown | (heard.features & kTimeBits) | (words.features & 1));
    words.capacity = heard.capacity;
}

bool LeaderLease::is_late(const EngineWords& words) const {
    const std::uint64_t sent = time_in(words);
    const std::uint64_t heard = time_in(received_);
    if (sent == 0 || heard == 0) return false;
    const std::uint64_t since = (heard - sent) & kTimeMask;
    return since >= length_ms_ && since <= kTimeMask / 2;
}

void LeaderLease::take_answer(NodeId from, EngineWords& words, std::uint64_t now_ms) {
    const EngineWords echoed = words;
    words.features &= 1;
    words.capacity = 0;
    std::uint64_t& answered = answered_[from];
    if ((echoed.features & kKnown) == 0) {
        answered = kForEver;
        return;
    }
    const std::uint64_t time = time_in(echoed);
    const std::uint64_t ago = (now_ms - time) & kTimeMask;
    if (answered == kForEver) answered = 0;
    if (time == 0 || ago > now_ms - leads_since_ms_) return;
    answered = std::max(answered, now_ms - ago);
}

std::uint64_t LeaderLease::end_ms(const Configuration& configuration, NodeId self) const {
    const std::size_t needed = configuration.voters() / 2;
    if (needed == 0) return kForEver;
    std::vector<std::uint64_t> times;
    for (const Member& member : configuration.members()) {
        if (member.role != Role::voter || member.id == self) continue;
        const auto found = answered_.find(member.id);
        times.push_back(found == answered_.end() ? 0 : found->second);
    }
    if (times.size() < needed) return 0;
    std::ranges::nth_element(
        times, times.begin() + static_cast<std::ptrdiff_t>(needed - 1), std::greater());
    const std::uint64_t answered = times[needed - 1];
    if (answered == 0 || answered == kForEver) return answered;
    return answered + length_ms_;
}

}  // namespace lvt::cluster
