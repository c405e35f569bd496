// A follower whose disk was rolled back has lost entries that it had acknowledged.
#include "tests/cluster/raft/hand_driven.h"

namespace lvt::cluster {
namespace {

/// Returns a leader of three whose followers have both acknowledged five commands.
HandDriven leader_with_acknowledged_log() {
    HandDriven node(1, LogStore::bootstrapped(voters({1, 2, 3})));
    node.elect({2, 3});
    EXPECT_TRUE(node.group().submit(node.now_ms, std::vector<Bytes>(5, "x")).has_value());
    node.pump();
    node.accept(2);
    node.accept(3);
    node.sent.clear();
    return node;
}

/// Runs the leader and `follower` for `ms`. Node 2 acknowledges everything.
void exchange_messages(HandDriven& leader, HandDriven& follower, std::uint64_t ms) {
    for (std::uint64_t passed = 0; passed < ms; passed += 10) {
        leader.wait(10);
        leader.accept(2);
        for (const Message& message : std::exchange(leader.sent, {}))
            if (message.to == follower.self()) follower.group().receive(follower.now_ms, message);
        follower.pump();
        for (const Message& message : std::exchange(follower.sent, {}))
            leader.group().receive(leader.now_ms, message);
    }
}

/// Returns a follower with one entry that has heard of commit index 7.
HandDriven follower_behind_commit() {
    HandDriven node(3, LogStore::bootstrapped(voters({1, 2, 3})));
    node.receive(1, 2, AppendEntries{LogIndex{7}, Term{2}, 0, LogIndex{7}, {}}, {0, 0, 0});
    node.wait(500);
    node.sent.clear();
    return node;
}

TEST(Rollback, AFollowerReceivesTheLostEntriesAgainInTheSameTerm) {
    HandDriven leader = leader_with_acknowledged_log();
    const Term term = leader.group().term();
    HandDriven restored(3, LogStore::bootstrapped(voters({1, 2, 3})));
    exchange_messages(leader, restored, 500);
    EXPECT_EQ(restored.group().applied(), leader.group().log().last());
    EXPECT_EQ(leader.group().state(), GroupState::leader);
    EXPECT_EQ(leader.group().term(), term);
}

TEST(Rollback, OnlyRejectionsThatPersistAreReported) {
    HandDriven leader = leader_with_acknowledged_log();
    RaftGroup& group = leader.group();
    const auto reject = [&] {
        const AppendEntriesResult result{group.log().last(), LogIndex{1}};
        group.receive(
            leader.now_ms, {kTestGroup, NodeId{3}, leader.self(), group.term(), {2, 1, 0}, result});
        return group.take().rolled_back;
    };
    EXPECT_TRUE(reject().empty());
    leader.accept(3);
    leader.now_ms += 100;
    EXPECT_TRUE(reject().empty());
    leader.now_ms += 100;
    EXPECT_EQ(reject(), std::vector{NodeId{3}});
}

TEST(Rollback, ACandidateThatLacksCommittedEntriesGetsNoVote) {
    HandDriven node = follower_behind_commit();
    node.receive(2, 3, RequestVote{NodeId{2}, LogIndex{6}, Term{2}, true, false});
    EXPECT_TRUE(node.take<RequestVoteResult>().empty());
    node.receive(2, 3, RequestVote{NodeId{2}, LogIndex{7}, Term{2}, true, false});
    EXPECT_TRUE(std::get<RequestVoteResult>(node.take<RequestVoteResult>().at(0).body).granted);
}

TEST(Rollback, ANodeThatLacksCommittedEntriesIsNotElected) {
    HandDriven node = follower_behind_commit();
    int requests = 0;
    for (int step = 0; step < 100; ++step) {
        node.wait(10);
        for (const Message& request : node.take<RequestVote>()) {
            ++requests;
            const bool pre_vote = std::get<RequestVote>(request.body).pre_vote;
            node.receive(2, request.term.value(), RequestVoteResult{true, pre_vote});
        }
        ASSERT_NE(node.group().state(), GroupState::leader);
    }
    EXPECT_GT(requests, 0);
}

}  // namespace
}  // namespace lvt::cluster
