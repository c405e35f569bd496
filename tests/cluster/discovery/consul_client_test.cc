#include "cluster/discovery/consul_client.h"

#include <gtest/gtest.h>

namespace lvt::discovery {
namespace {

TEST(AclGrace, ToleratesForbiddenForOneMinute) {
    AclGrace grace;
    EXPECT_TRUE(grace.tolerates(403, Milliseconds{500'000}));
    EXPECT_TRUE(grace.tolerates(403, Milliseconds{559'999}));
    EXPECT_FALSE(grace.tolerates(403, Milliseconds{560'000}));
    EXPECT_FALSE(grace.tolerates(403, Milliseconds{900'000}));
}

TEST(AclGrace, BeginsAgainAfterAnyOtherOutcome) {
    for (const int status : {0, 200, 401, 500}) {
        AclGrace grace;
        EXPECT_TRUE(grace.tolerates(403, Milliseconds{0}));
        EXPECT_FALSE(grace.tolerates(status, Milliseconds{1'000}));
        EXPECT_TRUE(grace.tolerates(403, Milliseconds{100'000})) << status;
    }
}

}  // namespace
}  // namespace lvt::discovery
