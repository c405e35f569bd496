// A node has applied entries that the leader's log contradicts, because a majority was rolled back.
#include "tests/cluster/raft/hand_driven.h"

namespace lvt::cluster {
namespace {

constexpr EngineWords kAppendWords{0, 0, 0};

LogStore log_of_terms(std::initializer_list<std::uint64_t> terms) {
    LogStore log = LogStore::bootstrapped(voters({1, 2, 3}));
    log.set_vote(Term{std::max(terms)}, NodeId{});
    for (const std::uint64_t term : terms) log.write(next(log.last()), {command(term, "x")});
    return log;
}

/// Returns a restarted node with the entries 2 to 4 of term 2, which it has applied up to `applied`.
HandDriven restarted_follower(std::uint64_t applied) {
    HandDriven node(3, log_of_terms({2, 2, 2}));
    node.group().settle(LogIndex{applied});
    return node;
}

/// Returns true if the leader's snapshot of its whole log contradicts the whole own log.
bool snapshot_conflicts(const LogStore& own, LogStore leaders) {
    const TermBounds bounds = find_term_bounds(leaders, {}, leaders.last());
    leaders.take_snapshot(leaders.last(), {}, 0);
    return SettledHistory(own, own.last()).find_conflict(*leaders.snapshot(), bounds).has_value();
}

TEST(Divergence, ALeaderReplacesEntriesThatWereNotApplied) {
    HandDriven node = restarted_follower(2);
    node.receive(1, 9, append(node.group().log(), 2, 3, {command(9, "new")}), kAppendWords);
    EXPECT_FALSE(node.group().has_diverged());
    EXPECT_EQ(node.applied.back().second, "new");
}

TEST(Divergence, ANodeKeepsAppliedEntriesAndHalts) {
    HandDriven node = restarted_follower(3);
    node.receive(1, 9, append(node.group().log(), 2, 3, {command(9, "new")}), kAppendWords);
    EXPECT_TRUE(node.group().has_diverged());
    EXPECT_EQ(node.group().log().last(), LogIndex{4});
    node.receive(2, 10, RequestVote{NodeId{2}, LogIndex{9}, Term{9}, true, false});
    node.wait(1000);
    EXPECT_TRUE(node.sent.empty());
    EXPECT_EQ(node.group().leader(), NodeId{});
}

TEST(Divergence, EveryHeartbeatComparesTheChecksumOfTheWholeLog) {
    HandDriven node = restarted_follower(2);
    AppendEntries heartbeat = append(node.group().log(), 4, 1, {});
    node.receive(1, 2, heartbeat, kAppendWords);
    EXPECT_FALSE(node.group().has_diverged());
    heartbeat.chain ^= 1U;
    node.receive(1, 2, heartbeat, kAppendWords);
    EXPECT_TRUE(node.group().has_diverged());
}

TEST(Divergence, ALeaderOfAnEarlierTermProvesNothing) {
    HandDriven node = restarted_follower(4);
    node.receive(1, 1, append(node.group().log(), 1, 1, {command(1, "old")}), kAppendWords);
    EXPECT_FALSE(node.group().has_diverged());
}

TEST(Divergence, ASnapshotBeyondTheLogDoesNotHideIt) {
    EXPECT_FALSE(snapshot_conflicts(log_of_terms({2, 2}), log_of_terms({2, 2, 9, 9})));
    EXPECT_TRUE(snapshot_conflicts(log_of_terms({2, 2}), log_of_terms({2, 9, 9, 9})));
    // The restored leader has kept entries that the forgotten term 3 had replaced.
    EXPECT_TRUE(snapshot_conflicts(log_of_terms({2, 3}), log_of_terms({2, 2, 2, 9})));
}

TEST(Divergence, TheFirstElectionAfterAStartSkipsTheForgottenTerms) {
    RaftGroup::Options options;
    options.group = kTestGroup;
    options.self = NodeId{1};
    options.first_term = Term{1000};
    RaftGroup group(options, log_of_terms({2}));
    group.start(1, LogIndex{});
    group.tick(group.deadline_ms());
    // A pre-vote must not disturb a leader that is running.
    EXPECT_EQ(group.term(), Term{2});
    group.receive(
        2000,
        {kTestGroup, NodeId{2}, NodeId{1}, Term{3}, {2, 1, 0}, RequestVoteResult{true, true}});
    EXPECT_EQ(group.term(), Term{1000});
}

}  // namespace
}  // namespace lvt::cluster
