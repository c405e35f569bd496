#include "broker/member/cluster_clock.h"

#include <gtest/gtest.h>

#include <chrono>

namespace lvt::broker {
namespace {

constexpr Milliseconds kHour = std::chrono::hours(1);
constexpr Milliseconds kRight{0};

/// All clocks are given as their distance from the true time.
class ClusterClockTest : public testing::Test {
protected:
    PeerFacts peer(std::uint64_t id, Milliseconds message, Milliseconds wall, bool in_use = true) {
        ToldFacts facts;
        facts.message_clock_ms = static_cast<std::uint64_t>((time_.now().wall + message).count());
        facts.clock_ms = static_cast<std::uint64_t>((time_.now().wall + wall).count());
        facts.uptime_ms = 5000;
        facts.message_clock_in_use = in_use;
        return {cluster::NodeId{id}, true, true, facts};
    }
    std::optional<Milliseconds> check(
        Milliseconds message, Milliseconds wall, const std::vector<PeerFacts>& peers) {
        const Time now = time_.now();
        const std::optional<Milliseconds> corrected = clock_.check(
            {{now.monotonic, now.wall + wall},
             now.wall + message,
             kHour,
             [this] { return timed_; }},
            peers);
        time_.advance(Milliseconds{1000});
        return corrected ? std::optional(*corrected - now.wall) : std::nullopt;
    }

    ManualClock time_;
    ClusterClock clock_;
    bool timed_ = true;
};

TEST_F(ClusterClockTest, AMemberThatStartsAdoptsTheClockOfARunningOne) {
    EXPECT_EQ(check(kHour, kHour, {peer(1, kRight, kRight)}), kRight);
}

TEST_F(ClusterClockTest, OneWrongPeerChangesNothing) {
    for (int i = 0; i < 5; ++i)
        EXPECT_FALSE(check(kRight, kRight, {peer(1, -kHour, -kHour), peer(2, kRight, kRight)}));
}

TEST_F(ClusterClockTest, TheClockFollowsSteppedSystemClocksOnlyWhenNoMemberUsesIt) {
    timed_ = false;
    for (int i = 0; i < 5; ++i)
        EXPECT_FALSE(check(kRight, kHour, {peer(1, kRight, kHour), peer(2, kRight, kHour, false)}));
    const auto unused = [this] {
        return check(kRight, kHour, {peer(1, kRight, kHour, false), peer(2, kRight, kHour, false)});
    };
    EXPECT_FALSE(unused());
    EXPECT_FALSE(unused());
    EXPECT_EQ(unused(), kHour);
}

TEST_F(ClusterClockTest, AMemberOfAnEarlierVersionIsNoReading) {
    EXPECT_FALSE(check(kHour, kHour, {{cluster::NodeId{1}, true, true, ToldFacts{}}}));
}

}  // namespace
}  // namespace lvt::broker
