// Tests when a shard's leader has a lease from its followers.
#include "broker/core/api/shard_place.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using namespace std::chrono_literals;

class ShardLease : public testing::Test {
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

TEST_F(ShardLease, BeginsOnceOnFastLinks) {
    EXPECT_EQ(reply_for(5s, 10ms), 1);
    EXPECT_TRUE(place.has_recent_lease(now));
    EXPECT_FALSE(place.has_recent_lease(now + 2 * kLease));
}

TEST_F(ShardLease, NeedsRepliesThatAreFasterThanALease) {
    EXPECT_EQ(reply_for(5s, 400ms), 0);
    EXPECT_FALSE(place.has_recent_lease(now));
    EXPECT_EQ(reply_for(1s, 10ms), 1);
}

TEST_F(ShardLease, IsRecentInTheGapsBetweenShortLeases) {
    (void)reply_for(1s, 230ms);
    EXPECT_TRUE(place.has_recent_lease(now + 49ms));
    (void)reply_for(1s, 400ms);
    EXPECT_FALSE(place.has_recent_lease(now));
}

TEST_F(ShardLease, EndsWithAHandover) {
    (void)reply_for(5s, 10ms);
    EXPECT_FALSE(place.note_lease(0ms, now));
    EXPECT_FALSE(place.has_recent_lease(now));
}

}  // namespace
}  // namespace lvt::broker
