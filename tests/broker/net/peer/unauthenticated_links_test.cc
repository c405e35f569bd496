#include "broker/net/peer/unauthenticated_links.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

TEST(UnauthenticatedLinks, AreThereUntilTheyAreTooMany) {
    UnauthenticatedLinks strangers(2);
    strangers.add(1, "192.0.2.1");
    strangers.add(2, "192.0.2.1");
    EXPECT_EQ(strangers.link_to_evict(), std::nullopt);
    strangers.add(3, "192.0.2.1");
    EXPECT_EQ(strangers.link_to_evict(), 1u);
    strangers.remove(2);
    EXPECT_EQ(strangers.link_to_evict(), std::nullopt);
}

TEST(UnauthenticatedLinks, TheSourceWithTheMostMakesRoom) {
    UnauthenticatedLinks strangers(3);
    strangers.add(1, "192.0.2.1");
    // One source: the first half is the same.
    strangers.add(2, "2001:db8::1");
    strangers.add(3, "2001:db8::2");
    strangers.add(4, "192.0.2.2");
    EXPECT_EQ(strangers.link_to_evict(), 2u);
}

}  // namespace
}  // namespace lvt::broker
