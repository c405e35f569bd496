#include "broker/config/host/descriptor_shares.h"

#include <gtest/gtest.h>

#include <limits>

namespace lvt::broker {
namespace {

TEST(DescriptorShares, LeavesClientsWhatRabbitMqLeavesThem) {
    // Of 1,024 RabbitMQ gives 829 to sockets; some thirty are the broker's from the start.
    const DescriptorShares shares = descriptor_shares(1024);
    EXPECT_EQ(shares.clients_end, 854);
    EXPECT_EQ(shares.http_end, 888);
    EXPECT_EQ(shares.tables_max, 85);
}

TEST(DescriptorShares, KeepsSomeOfFew) {
    const DescriptorShares shares = descriptor_shares(64);
    EXPECT_EQ(shares.clients_end, 32);
    EXPECT_GT(shares.tables_max, 0);
}

TEST(DescriptorShares, LimitsNoTablesWhereThereArePlenty) {
    const DescriptorShares shares = descriptor_shares(1'048'576);
    EXPECT_EQ(shares.clients_end, 1'048'576 - 4096);
    EXPECT_EQ(shares.tables_max, 0);
}

TEST(DescriptorShares, TakesNoLimitAtAll) {
    constexpr int kMost = std::numeric_limits<int>::max();
    EXPECT_EQ(
        descriptor_shares(std::numeric_limits<std::uint64_t>::max()).clients_end, kMost - 4096);
    EXPECT_EQ(descriptor_shares(0).clients_end, 0);
}

}  // namespace
}  // namespace lvt::broker
