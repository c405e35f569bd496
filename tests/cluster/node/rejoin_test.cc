// Nodes that come back with restored data, or without the data that they have set aside.
#include "cluster/node/start_number.h"
#include "tests/cluster/node/hand.h"

#include <gtest/gtest.h>

namespace lvt::cluster {
namespace {

FormationOptions rejoining(bool alone) {
    FormationOptions options;
    options.alone = alone;
    options.size_hint = alone ? 0 : 3;
    options.rejoins = ClusterId{77};
    options.rejoin_members = {Hand::peer(2), Hand::peer(3)};
    return options;
}

Hello answer_of_member(std::uint64_t cluster) {
    Hello hello;
    hello.answer = true;
    hello.cluster = Charter{ClusterId{cluster}, {Hand::peer(2), Hand::peer(3)}};
    hello.members = hello.cluster->founders;
    return hello;
}

TEST(Rejoin, ANodeWithoutDiscoveryDialsItsOldPeersAndFoundsNothing) {
    Hand node(9, rejoining(true));
    node.synced();
    EXPECT_EQ(node.said_to<Hello>().size(), 2U);
    node.waits(30'000);
    node.synced();
    EXPECT_FALSE(node.state().vote.charter);
    EXPECT_TRUE(node.logged("waits for a member of cluster"));
}

TEST(Rejoin, ANodeDoesNotVoteForANewCluster) {
    Hand node(9, rejoining(false));
    node.listed({"h2", "h3", "h9"});
    node.hears(2, Prepare{{1, NodeId{2}}, {SizeBasis::hint, 3, 2, 0}});
    node.synced();
    EXPECT_EQ(node.said<Refusal>().size(), 1U);
    EXPECT_EQ(node.state().vote.promised, Ballot{});
}

TEST(Rejoin, ANodeJoinsOnlyItsOldCluster) {
    Hand node(9, rejoining(false));
    node.hears(2, answer_of_member(78));
    EXPECT_TRUE(node.said<Join>().empty());
    node.hears(3, answer_of_member(77));
    EXPECT_EQ(node.said<Join>(), std::vector{Join{ClusterId{77}}});
}

NodeState state_of_member() {
    NodeState state;
    state.cluster = answer_of_member(77).cluster;
    return state;
}

/// Node 2 reports the status of node 9 for some seconds.
void report_for(Hand& node, RemoveStatus status, int seconds) {
    for (; seconds > 0; --seconds) {
        node.hears(2, RemoveAnswer{ClusterId{77}, NodeId{9}, status});
        node.waits(1000);
    }
}

TEST(Rejoin, OnlyARemovalWithoutASuccessorIsFinal) {
    const std::uint64_t successor = std::uint64_t{1} << 50 | 9;
    Hand member(2, {}, state_of_member());
    member.synced();
    member->set_former({NodeId{9}});
    const auto fate = [&] {
        member.hears(9, answer_of_member(77));
        return member.said<RemoveAnswer>().at(0).status;
    };
    member->set_cluster(NodeId{2}, {NodeId{2}, NodeId{3}});
    EXPECT_EQ(fate(), RemoveStatus::done);
    member->set_cluster(NodeId{2}, {NodeId{2}, NodeId{3}, NodeId{successor}});
    EXPECT_EQ(fate(), RemoveStatus::replaced);
    member.hears(successor, answer_of_member(77));
    EXPECT_EQ(fate(), RemoveStatus::running);
}

TEST(Rejoin, AnEarlierIdRejoinsOnceItsSuccessorIsSilent) {
    Hand node(9, {}, state_of_member());
    report_for(node, RemoveStatus::running, 5);
    report_for(node, RemoveStatus::replaced, 2);
    EXPECT_FALSE(node.all.replaced);
    report_for(node, RemoveStatus::replaced, 4);
    EXPECT_TRUE(node.all.replaced);
    EXPECT_FALSE(node.state().removed);
}

TEST(Rejoin, AnOldCopyOfARunningMemberStaysOut) {
    Hand node(9, {}, state_of_member());
    for (int i = 0; i < 10; ++i) {
        report_for(node, RemoveStatus::running, 1);
        report_for(node, RemoveStatus::replaced, 1);
    }
    EXPECT_FALSE(node.all.replaced);
    EXPECT_TRUE(node.state().removed);
}

TEST(StartNumber, ARestoredNodeGetsANumberAboveThoseThatItHasForgotten) {
    SeededRandom random(1);
    const Milliseconds now{1'700'000'000'000};
    const std::uint64_t copied = next_start_number(0, now, random);
    EXPECT_EQ(copied, 1U);
    const std::uint64_t forgotten = next_start_number(copied, now, random);
    EXPECT_GT(next_start_number(copied, now + Milliseconds{1}, random), forgotten);
}

TEST(StartNumber, NumbersGrowAndDifferIfTheClockIsBehind) {
    SeededRandom random(1);
    const std::uint64_t copied = next_start_number(1, Milliseconds{1'700'000'000'000}, random);
    const std::uint64_t forgotten = next_start_number(copied, Milliseconds{0}, random);
    EXPECT_GT(forgotten, copied);
    EXPECT_NE(next_start_number(copied, Milliseconds{0}, random), forgotten);
}

}  // namespace
}  // namespace lvt::cluster
