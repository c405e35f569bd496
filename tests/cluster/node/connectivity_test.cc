#include "cluster/node/link_comparison.h"

#include <gtest/gtest.h>

namespace lvt::cluster {
namespace {

using NodeIds = std::vector<NodeId>;

/// The tests run on node 1.
constexpr NodeId kFirst{1};
constexpr NodeId kSecond{2};
constexpr NodeId kThird{3};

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
