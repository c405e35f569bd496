#include "cluster/raft/leader_lease.h"

#include <gtest/gtest.h>

#include <limits>

namespace lvt::cluster {
namespace {

constexpr NodeId kLeader{1};
constexpr std::uint64_t kForEver = std::numeric_limits<std::uint64_t>::max();
/// Above what the words can hold.
constexpr std::uint64_t kBegin = (std::uint64_t{1} << 32) + 5;

Configuration voters_of(std::uint64_t count) {
    std::vector<Member> members;
    for (std::uint64_t id = 1; id <= count; ++id) members.push_back({NodeId{id}, Role::voter});
    return Configuration(std::move(members));
}

class LeaderLeaseTest : public testing::Test {
protected:
    LeaderLeaseTest() { leader.begin(kBegin); }

    /// The follower hears of the leader at `sent`, and answers.
    void answer(std::uint64_t from, std::uint64_t sent) {
        EngineWords words;
        LeaderLease::stamp(words, sent);
        LeaderLease follower(500);
        follower.on_leader_words(words);
        EngineWords reply{2, 1, 0};
        follower.repeat(reply, false);
        leader.take_answer(NodeId{from}, reply, sent + 7);
        EXPECT_EQ(reply, (EngineWords{2, 1, 0})) << "the engine gets its own words";
    }
    std::uint64_t end(std::uint64_t nodes) const {
        return leader.end_ms(voters_of(nodes), kLeader);
    }

    LeaderLease leader{500};
};

TEST_F(LeaderLeaseTest, CountsFromWhatAMajorityHasAnswered) {
    EXPECT_EQ(end(5), 0u);
    answer(2, kBegin + 10);
    EXPECT_EQ(end(3), kBegin + 260);
    EXPECT_EQ(end(5), 0u);
    answer(4, kBegin + 30);
    answer(2, kBegin + 50);
    EXPECT_EQ(end(5), kBegin + 280);
}

TEST_F(LeaderLeaseTest, OneThatIsAloneLeadsForEver) { EXPECT_EQ(end(1), kForEver); }

TEST_F(LeaderLeaseTest, AnAnswerToAnEarlierLeadershipIsWorthNothing) {
    answer(2, kBegin - 1);
    EXPECT_EQ(end(3), 0u);
}

TEST_F(LeaderLeaseTest, ANodeThatTellsNoTimesIsTrusted) {
    EngineWords old{2, 1, 0};
    leader.take_answer(NodeId{2}, old, kBegin + 10);
    EXPECT_EQ(end(3), kForEver);
    // One that does, and has heard nothing yet, is not.
    EngineWords silent{2, 1, 0};
    LeaderLease(500).repeat(silent, false);
    leader.take_answer(NodeId{2}, silent, kBegin + 10);
    EXPECT_EQ(end(3), 0u);
}

TEST_F(LeaderLeaseTest, AHandoverThatComesLateIsKnown) {
    EngineWords early;
    EngineWords later;
    LeaderLease::stamp(early, kBegin);
    LeaderLease::stamp(later, kBegin + 400);
    EXPECT_FALSE(leader.is_late(early));
    leader.on_leader_words(later);
    EXPECT_TRUE(leader.is_late(early));
    EXPECT_FALSE(leader.is_late(later));
}

}  // namespace
}  // namespace lvt::cluster
