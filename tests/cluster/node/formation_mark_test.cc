// The mark at the discovery service, as one node sees it.
#include "tests/cluster/node/hand.h"

#include <gtest/gtest.h>

namespace lvt::cluster {
namespace {

const Charter kDead{ClusterId{9}, {Hand::peer(7), Hand::peer(8)}};

FormationOptions marking() {
    FormationOptions out;
    out.marks = true;
    return out;
}

/// Alone in its list, until it wants its cluster marked.
void agree_alone(Hand& node) {
    node.listed({"h1"});
    for (int i = 0; i < 5 && !node.all.mark; ++i) {
        node.synced();
        node.waits(50);
    }
}

TEST(ClusterMark, IsTheIdAndItsFounders) {
    EXPECT_EQ(ClusterMark::of(kDead).text(), "0000000000000009 rabbit@7 rabbit@8");
    EXPECT_EQ(ClusterMark::parse("0000000000000009 rabbit@7 rabbit@8"), ClusterMark::of(kDead));
    EXPECT_TRUE(ClusterMark::of(kDead).is_of(kDead));
    EXPECT_EQ(ClusterMark::parse("0000000000000009").founders.size(), 0u);
    EXPECT_EQ(ClusterMark::parse("").cluster, "");
    EXPECT_EQ(ClusterMark::parse("  a  b ").text(), "a b");
}

TEST(FormationMark, AClusterIsFoundedWhenItsMarkIsThere) {
    Hand node(1, marking());
    agree_alone(node);
    ASSERT_TRUE(node.all.mark);
    EXPECT_EQ(node.all.mark->founders, std::vector<std::string>{"rabbit@1"});
    node.waits(10'000);
    EXPECT_FALSE(node.state().cluster);
    node.marked(*node.all.mark);
    ASSERT_TRUE(node.state().cluster);
    EXPECT_TRUE(node.all.mark->is_of(*node.state().cluster));
}

TEST(FormationMark, WhoseMarkComesSecondWaitsForTheFirst) {
    Hand node(1, marking());
    agree_alone(node);
    node.marked(ClusterMark::of(kDead));
    node.waits(10'000);
    node.synced();
    EXPECT_FALSE(node.state().cluster);
    EXPECT_TRUE(node.logged("has the mark of cluster 0000000000000009"));
    EXPECT_TRUE(node.logged("founded by rabbit@7, rabbit@8, and none of its members answers"));
}

TEST(FormationMark, ABlankNodeFoundsNothingWhileThereIsOneAndJoinsWhenAMemberIsBack) {
    Hand node(1, marking());
    node.mark = ClusterMark::of(kDead);
    node.listed({"h1"});
    node.waits(60'000);
    node.synced();
    node.waits(1000);
    EXPECT_FALSE(node.all.mark);
    EXPECT_TRUE(node.logged("'leveret ctl forget_cluster 0000000000000009'"));
    node.hears(7, Hello{true, {}, kDead, NodeId{7}, kDead.founders, {NodeId{8}}, {}});
    EXPECT_EQ(node.said<Join>().at(0).cluster, ClusterId{9});
}

TEST(FormationMark, OnceItIsDeclaredDeadAnotherOneIsFounded) {
    Hand node(1, marking());
    node.mark = ClusterMark::of(kDead);
    node.listed({"h1"});
    node.waits(1000);
    node.mark.reset();
    agree_alone(node);
    EXPECT_TRUE(node.all.mark);
}

TEST(FormationMark, AServiceThatFailsIsAskedAgainAndOneThatRefusesIsDoneWithout) {
    Hand node(1, marking());
    agree_alone(node);
    const ClusterMark mark = *node.all.mark;
    node.all.mark.reset();
    node.marked(discovery::transient("refused"));
    EXPECT_FALSE(node.all.mark);
    node.waits(1000);
    EXPECT_EQ(node.all.mark, mark);
    EXPECT_FALSE(node.state().cluster);
    node.marked(discovery::DiscoveryError{discovery::Failure::transient, "403", 403});
    EXPECT_TRUE(node.state().cluster);
    EXPECT_TRUE(node.logged("the cluster's mark cannot be written"));
}

TEST(FormationMark, AFoundingThatWasMarkedGoesOnAfterACrash) {
    NodeState state;
    state.vote.promised = state.vote.accepted = {4, NodeId{1}};
    state.vote.charter = Charter{ClusterId{5}, {Hand::peer(1)}};
    Hand node(1, marking(), state);
    node.mark = ClusterMark::of(*state.vote.charter);
    agree_alone(node);
    EXPECT_EQ(node.all.mark, node.mark);
    node.marked(*node.mark);
    EXPECT_EQ(node.state().cluster, state.vote.charter);
}

TEST(FormationMark, WhatIsMarkedIsNotVotedAway) {
    NodeState state;
    state.vote.promised = state.vote.accepted = {4, NodeId{1}};
    state.vote.charter = Charter{ClusterId{5}, {Hand::peer(1)}};
    Hand node(1, marking(), state);
    node.mark = ClusterMark::of(*state.vote.charter);
    node.listed({"h1", "h2"});
    node.waits(250);
    const Terms terms = node.said<Hello>().back().terms;
    node.hears(2, Accept{{9, NodeId{2}}, terms, kDead});
    node.synced();
    EXPECT_EQ(node.said<Refusal>().size(), 1u);
    EXPECT_EQ(node.state().vote.charter, state.vote.charter);
}

TEST(FormationMark, WhereAMajorityIsMissingTheLineNamesWhom) {
    Hand node(3, marking());
    node.listed({"h7"});
    const Hello hello{true, {}, kDead, {}, kDead.founders, {}, {}};
    node.hears(7, hello);
    node.hears(7, JoinAnswer{JoinStatus::later, kDead, {}, kDead.founders, {}});
    node.waits(500);
    EXPECT_TRUE(node.logged("has no majority: this node joins when one of rabbit@8 is back"));
}

}  // namespace
}  // namespace lvt::cluster
