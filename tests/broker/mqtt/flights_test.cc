#include "broker/mqtt/session/flights.h"

#include <gtest/gtest.h>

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

}  // namespace
}  // namespace lvt::broker::mqtt
