#include "cluster/node/link_comparison.h"
#include "cluster/node/lost_members.h"

#include <gtest/gtest.h>

namespace lvt::cluster {
namespace {

using NodeIds = std::vector<NodeId>;

/// The tests run on node 1.
constexpr NodeId kFirst{1};
constexpr NodeId kSecond{2};
constexpr NodeId kThird{3};

/// Node 1 does not hear node 3.
std::vector<LostMembers::Member> view(bool second_hears_third, bool ended) {
    const NodeIds hears = second_hears_third ? NodeIds{kFirst, kThird} : NodeIds{kFirst};
    return {{kSecond, true, false, hears}, {kThird, false, ended, std::nullopt}};
}

TEST(LostMembers, AnEndedProcessIsLostAsSoonAsAMajorityMissesIt) {
    LostMembers lost;
    EXPECT_EQ(lost.update(0, view(true, true)), NodeIds{});
    EXPECT_EQ(lost.update(1, view(false, true)), NodeIds{kThird});
}

TEST(LostMembers, ASilentMemberIsLostAfterAnUninterruptedWait) {
    LostMembers lost;
    EXPECT_EQ(lost.update(0, view(true, false)), NodeIds{});
    EXPECT_EQ(lost.update(20'000, view(false, false)), NodeIds{});
    EXPECT_EQ(lost.update(24'000, view(true, false)), NodeIds{});
    EXPECT_EQ(lost.update(25'000, view(false, false)), NodeIds{});
    EXPECT_EQ(lost.update(29'999, view(false, false)), NodeIds{});
    EXPECT_EQ(lost.update(30'000, view(false, false)), NodeIds{kThird});
}

TEST(LostMembers, ANodeThatHasJustStartedWaitsTheWholeTenSeconds) {
    LostMembers lost;
    EXPECT_EQ(lost.update(0, view(false, false)), NodeIds{});
    EXPECT_EQ(lost.update(9999, view(false, false)), NodeIds{});
    EXPECT_EQ(lost.update(10'000, view(false, false)), NodeIds{kThird});
}

TEST(LostMembers, ACutLinkOrAnIsolatedNodeLosesNobody) {
    LostMembers cut;
    LostMembers isolated;
    const std::vector<LostMembers::Member> nobody{
        {kSecond, false, true, std::nullopt}, {kThird, false, true, std::nullopt}};
    for (const std::uint64_t now_ms : {0u, 60'000u}) {
        EXPECT_EQ(cut.update(now_ms, view(true, true)), NodeIds{});
        EXPECT_EQ(isolated.update(now_ms, nobody), NodeIds{});
    }
}

TEST(LinkComparison, TheNodeBesideACutLinkIsBetterOnceTheDifferenceLasts) {
    const LinkComparison::Links all{kFirst, kSecond, kThird};
    const LinkComparison::Links own{kFirst, kSecond};
    // Node 3's report is from before the cut.
    const std::map<NodeId, LinkComparison::Links> others{{kSecond, all}, {kThird, all}};
    LinkComparison links;
    EXPECT_EQ(links.update(0, own, others), NodeIds{});
    EXPECT_EQ(links.update(3000, all, others), NodeIds{});
    EXPECT_EQ(links.update(4000, own, others), NodeIds{});
    EXPECT_EQ(links.update(8000, own, others), NodeIds{kSecond});
}

TEST(LinkComparison, NobodyIsBetterIfAllMissTheSameNode) {
    const LinkComparison::Links own{kFirst, kSecond};
    LinkComparison links;
    for (const std::uint64_t now_ms : {0u, 60'000u})
        EXPECT_EQ(links.update(now_ms, own, {{kSecond, own}}), NodeIds{});
}

}  // namespace
}  // namespace lvt::cluster
