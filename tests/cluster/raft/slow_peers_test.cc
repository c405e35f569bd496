// Slow nodes and links must cause neither elections nor repeated data.
#include "tests/cluster/raft/hand_driven.h"

namespace lvt::cluster {
namespace {

constexpr std::size_t kPieceBytes = 700'000;

/// Returns a leader that has sent three large entries, which no follower has acknowledged.
HandDriven leader_with_large_entries() {
    HandDriven node(1, LogStore::bootstrapped(voters({1, 2, 3})));
    node.elect({2, 3});
    node.accept(2);
    node.accept(3);
    node.sent.clear();
    const std::vector<Bytes> pieces(3, Bytes(kPieceBytes, 'x'));
    EXPECT_TRUE(node.group().submit(node.now_ms, pieces).has_value());
    node.pump();
    return node;
}

/// Returns the number of entries in each message to node 2 that has any.
std::vector<std::size_t> take_entry_counts(HandDriven& node) {
    std::vector<std::size_t> counts;
    for (const Message& message : node.take<AppendEntries>()) {
        const std::size_t count = std::get<AppendEntries>(message.body).entries.size();
        if (message.to == NodeId{2} && count > 0) counts.push_back(count);
    }
    return counts;
}

/// Runs the leader with a node 2 that gets only the heartbeats which bypass the entries.
void answer_bypassing_heartbeats(HandDriven& node, std::uint64_t ms) {
    for (std::uint64_t passed = 0; passed < ms; passed += 10) {
        node.wait(10);
        for (const Message& message : node.take<AppendEntries>()) {
            if (message.to != NodeId{2} || !bypasses_entries(encode_message(message, {}))) continue;
            const LogIndex previous = std::get<AppendEntries>(message.body).previous;
            node.receive(2, message.term.value(), AppendEntriesResult{LogIndex{}, previous});
        }
    }
}

TEST(SlowPeers, LargeEntriesAreSentOneByOneAndRepeatedOnlyAfterARejection) {
    HandDriven node = leader_with_large_entries();
    EXPECT_EQ(take_entry_counts(node), (std::vector<std::size_t>{1, 1, 1}));
    const LogIndex last = node.group().log().last();
    const auto wait_with_one_follower = [&node] {
        for (int step = 0; step < 20; ++step) {
            node.wait(10);
            node.accept(3);
        }
    };
    wait_with_one_follower();
    EXPECT_TRUE(take_entry_counts(node).empty());
    node.receive(
        2, node.group().term().value(), AppendEntriesResult{last, LogIndex{last.value() - 3}});
    wait_with_one_follower();
    EXPECT_EQ(take_entry_counts(node).size(), 3U);
}

TEST(SlowPeers, HeartbeatsBypassDataUntilItsConnectionMustBeDead) {
    HandDriven node = leader_with_large_entries();
    answer_bypassing_heartbeats(node, 900);
    EXPECT_EQ(node.group().state(), GroupState::leader);
    answer_bypassing_heartbeats(node, 900);
    EXPECT_NE(node.group().state(), GroupState::leader);
}

TEST(SlowPeers, ALeaderThatWasLateItselfKeepsLeading) {
    HandDriven node = leader_with_large_entries();
    node.wait(30);
    node.now_ms += 150;
    node.wait(30);
    EXPECT_EQ(node.group().state(), GroupState::leader);
}

TEST(SlowPeers, AFollowerWaitsLongerForALeaderThatWasSlowButStillVotes) {
    HandDriven node(3, LogStore::bootstrapped(voters({1, 2, 3})));
    for (const std::uint64_t pause_ms : {0U, 300U}) {
        node.wait(pause_ms);
        node.receive(1, 2, append(node.group().log(), 1, 1, {}), {0, 0, 0});
    }
    node.wait(300);
    EXPECT_EQ(node.group().leader(), NodeId{1});
    node.sent.clear();
    node.receive(2, 3, RequestVote{NodeId{2}, LogIndex{1}, Term{1}, false, true});
    EXPECT_TRUE(std::get<RequestVoteResult>(node.take<RequestVoteResult>().at(0).body).granted);
}

TEST(ElectionTimeout, BacksOffAfterASlowPeerAndRecovers) {
    ElectionTimeout timeout(500);
    timeout.on_leader_message(Term{2}, 1000);
    timeout.on_leader_message(Term{2}, 1200);
    EXPECT_EQ(timeout.value_ms(1200), 500U);
    timeout.on_leader_message(Term{2}, 2200);
    EXPECT_EQ(timeout.value_ms(2200), 2000U);
    EXPECT_EQ(timeout.value_ms(17'200), 1000U);
    EXPECT_EQ(timeout.value_ms(32'200), 500U);
}

TEST(ElectionTimeout, IgnoresOutagesAndFailovers) {
    ElectionTimeout timeout(500);
    timeout.on_leader_message(Term{2}, 1000);
    timeout.on_leader_message(Term{2}, 9000);
    timeout.on_leader_message(Term{3}, 10'000);
    EXPECT_EQ(timeout.value_ms(10'000), 500U);
}

TEST(ElectionTimeout, DoublesWhenElectionsKeepFailing) {
    ElectionTimeout timeout(500);
    for (const unsigned expected : {500U, 500U, 1000U, 2000U, 2000U}) {
        timeout.note_candidacy(1000);
        EXPECT_EQ(timeout.value_ms(1000), expected);
    }
}

}  // namespace
}  // namespace lvt::cluster
