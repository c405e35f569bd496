#include "broker/mqtt/session/flights.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace lvt::broker::mqtt {
namespace {

TEST(Flights, PacketIdsWrapAroundThoseInUse) {
    Flights flights;
    flights.restore({{1, 2}, {UINT16_MAX, 1}});
    const PacketId held = flights.unused_id();
    flights.add({{}, 0, 0, held, 1});
    EXPECT_EQ(held, 2);
    for (int round = 0; round < 2; ++round)
        for (int id = 3; id < UINT16_MAX; ++id) ASSERT_EQ(flights.unused_id(), id);
}

TEST(Flights, NewIdsFollowTheYoungestRestoredOne) {
    std::vector<StoredDelivery> stored{{10, 2}, {2, 2}, {UINT16_MAX, 2}, {UINT16_MAX - 1, 1}};
    sort_by_age(stored);
    std::vector<int> ids;
    std::ranges::transform(stored, std::back_inserter(ids), &StoredDelivery::id);
    EXPECT_EQ(ids, (std::vector<int>{UINT16_MAX - 1, UINT16_MAX, 2, 10}));
    Flights flights;
    flights.restore(stored);
    EXPECT_EQ(flights.unused_id(), 11);
}

}  // namespace
}  // namespace lvt::broker::mqtt
