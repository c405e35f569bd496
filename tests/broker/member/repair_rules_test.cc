#include "broker/member/repair_rules.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using cluster::NodeId;

/// The shard has replicas on nodes 1 and 2, and on the old member of the repaired node 3.
class RepairRules : public testing::Test {
protected:
    static constexpr NodeId kShard{101};
    static constexpr NodeId kOld{3};
    static constexpr NodeId kNew{std::uint64_t{1} << 50 | 3};

    void SetUp() override {
        for (const NodeId id : {NodeId{1}, NodeId{2}, kOld})
            place.members.push_back({.id = id, .founder = true});
        place.server = NodeId{1};
        for (const NodeId id : {NodeId{1}, NodeId{2}})
            view.peers.push_back({id, true, true, ToldFacts{}});
    }

    std::map<NodeId, ShardPlace> shards;
    ShardPlace& place = shards[kShard];
    RepairView view{kNew, kOld, shards, {kShard}, {}};
};

TEST_F(RepairRules, AShardWithQueuesAndNoLeaderKeepsTheOldMember) {
    EXPECT_TRUE(shards_without_majority(view).empty());
    place.server = {};
    EXPECT_EQ(shards_without_majority(view), std::set{kShard});
    EXPECT_FALSE(is_held_by_others(view));
    EXPECT_FALSE(are_replicas_replaced(view));
}

TEST_F(RepairRules, AnEmptyShardWithoutAMajorityHoldsUpNothing) {
    place.server = {};
    view.used_shards.clear();
    EXPECT_TRUE(shards_without_majority(view).empty());
    EXPECT_TRUE(are_replicas_replaced(view));
}

TEST_F(RepairRules, OldReplicasGoFirstOnlyIfTwoIntactOnesRun) {
    EXPECT_TRUE(is_held_by_others(view));
    for (bool ToldFacts::* const trouble : {&ToldFacts::is_damaged, &ToldFacts::is_copying}) {
        ToldFacts facts;
        facts.*trouble = true;
        view.peers[1].facts = facts;
        EXPECT_FALSE(is_held_by_others(view));
        view.peers[1].facts->complete_shards = {kShard.value()};
        EXPECT_TRUE(is_held_by_others(view));
    }
    view.peers[1] = {NodeId{2}, false, true, ToldFacts{}};
    EXPECT_FALSE(is_held_by_others(view));
}

TEST_F(RepairRules, TheRepairEndsWhenTheNewReplicaVotes) {
    place.change(kOld, ShardPart::leaves);
    place.change(kNew, ShardPart::keeps);
    EXPECT_FALSE(are_replicas_replaced(view));
    place.change(kOld, ShardPart::left);
    EXPECT_FALSE(are_replicas_replaced(view));
    place.members.back().votes = true;
    EXPECT_TRUE(are_replicas_replaced(view));
}

}  // namespace
}  // namespace lvt::broker
