#include "broker/core/context/disk_credit.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

/// The figures are powers of two, which a report does not round.
class DiskCreditTest : public testing::Test {
protected:
    static constexpr cluster::NodeId kOne{1};
    static constexpr cluster::NodeId kOther{2};

    DiskCreditTest() { exchange_reports(); }

    void exchange_reports() {
        one.set_peer(kOther, other.report_for(kOne));
        other.set_peer(kOne, one.report_for(kOther));
    }
    static bool has_exactly(const DiskCredit& credit, std::uint64_t bytes) {
        return credit.fits(bytes) && !credit.fits(bytes + 1);
    }

    CommitBuilder commits{true};
    DiskCredit one{commits, 0};
    DiskCredit other{commits, 0};
};

TEST_F(DiskCreditTest, EachNodeHasAShareThatReplicasHalve) {
    other.renew({1024});
    exchange_reports();
    EXPECT_TRUE(has_exactly(one, 512));
    EXPECT_TRUE(has_exactly(other, 512));
    one.renew({.unreserved_bytes = 8192, .has_replicas = true});
    EXPECT_TRUE(has_exactly(one, 256));
    one.forget_peer(kOther);
    EXPECT_TRUE(has_exactly(one, 4096));
}

TEST_F(DiskCreditTest, WhatANodeHasSentStaysChargedUntilTheOtherHasMeasuredIt) {
    const auto measure_both = [this](std::uint64_t in_transit_bytes) {
        one.renew({8192, in_transit_bytes});
        exchange_reports();
        EXPECT_TRUE(has_exactly(one, 412));
        other.renew({1024});
        exchange_reports();
    };
    other.renew({1024});
    one.charge_sent(100);
    measure_both(100);
    measure_both(0);
    EXPECT_TRUE(has_exactly(one, 512));
}

}  // namespace
}  // namespace lvt::broker
