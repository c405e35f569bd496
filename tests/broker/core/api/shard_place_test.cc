// Tests when a shard's leader counts as confirmed by its followers.
#include "broker/core/api/shard_place.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using namespace std::chrono_literals;

class LeaderConfirmation : public testing::Test {
protected:
    /// The followers reply every 50 ms. Returns how often the leader's waiting clients are resumed.
    int reply_for(Milliseconds duration, Milliseconds round_trip) {
        int resumed = 0;
        for (const Milliseconds end = now + duration; now < end;) {
            now += 50ms;
            resumed += place.note_lease(now - round_trip + kLease, now) ? 1 : 0;
        }
        return resumed;
    }

    static constexpr Milliseconds kLease{250};
    ShardPlace place;
    Milliseconds now = 100s;
};

TEST_F(LeaderConfirmation, EndsWithTheLeaseOnFastLinks) {
    EXPECT_EQ(reply_for(5s, 10ms), 1);
    EXPECT_TRUE(place.is_leader_confirmed(now));
    EXPECT_FALSE(place.is_leader_confirmed(now + kLease));
}

TEST_F(LeaderConfirmation, LastsWhileSlowRepliesKeepComing) {
    EXPECT_EQ(reply_for(500ms, 400ms), 0);
    EXPECT_FALSE(place.is_leader_confirmed(now));
    EXPECT_EQ(reply_for(5s, 400ms), 1);
    EXPECT_TRUE(place.is_leader_confirmed(now));
    EXPECT_FALSE(place.is_leader_confirmed(now + kLease));
    // Deliveries still wait for a lease.
    EXPECT_EQ(reply_for(1s, 10ms), 1);
}

TEST_F(LeaderConfirmation, CoversTheGapsBetweenShortLeases) {
    (void)reply_for(1s, 230ms);
    EXPECT_TRUE(place.is_leader_confirmed(now + 49ms));
    EXPECT_TRUE(place.has_recent_lease(now + 49ms));
    (void)reply_for(1s, 400ms);
    EXPECT_FALSE(place.has_recent_lease(now));
}

TEST_F(LeaderConfirmation, IgnoresRepliesFromBeforeAPause) {
    (void)reply_for(5s, 400ms);
    now += 600ms;
    EXPECT_EQ(reply_for(400ms, 1000ms), 0);
    EXPECT_FALSE(place.is_leader_confirmed(now));
}

TEST_F(LeaderConfirmation, EndsWithAHandover) {
    (void)reply_for(5s, 400ms);
    EXPECT_FALSE(place.note_lease(0ms, now));
    EXPECT_FALSE(place.is_leader_confirmed(now));
    EXPECT_EQ(reply_for(500ms, 400ms), 0);
}

}  // namespace
}  // namespace lvt::broker
