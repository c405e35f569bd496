// Tests the leases that the leader of the metadata group grants, and when a change is settled.
#include "cluster/node/leases.h"

#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <array>
#include <random>

namespace lvt::cluster {
namespace {

constexpr NodeId kLeader{1};
constexpr NodeId kFollower{2};
constexpr NodeId kStraggler{3};
constexpr Term kTerm{5};
constexpr std::uint64_t kElectedMs = 100'000;

class LeasesTest : public testing::Test {
protected:
    std::optional<LeaseGrant> ask(NodeId node, std::uint64_t applied, std::uint64_t starts = 1) {
        log.confirmed_ms = now_ms - lag_ms;
        return leases.grant(now_ms, {node, starts, 7000 + now_ms - kElectedMs, applied, true}, log);
    }
    bool gets_lease(
        NodeId node, std::vector<NodeId> unreached, std::vector<NodeId> awaited = {},
        bool renews = true) {
        log.confirmed_ms = ++now_ms;
        const LeaseRequest request{
            node, 1, now_ms, 10, renews, std::move(unreached), std::move(awaited)};
        return leases.grant(now_ms, request, log).has_value();
    }
    void renew(std::initializer_list<NodeId> nodes, std::uint64_t applied) {
        for (const NodeId node : nodes) ASSERT_TRUE(ask(node, applied).has_value());
    }
    std::uint64_t settled() {
        (void)leases.take_settled(now_ms, log.committed);
        return leases.settled().index;
    }

    std::uint64_t now_ms = kElectedMs;
    std::uint64_t lag_ms = 0;
    Leases::Log log{0, 10, 10, {kLeader, kFollower, kStraggler}};
    Leases leases{kTerm, kElectedMs, log.members};
};

TEST_F(LeasesTest, ALeaseCountsFromTheQuestionAndNamesTheEndOfTheLog) {
    log.last = 12;
    EXPECT_EQ(ask(kFollower, 10), (LeaseGrant{1, 7000 + kLeaseMs, 12, {kTerm, now_ms}}));
}

TEST_F(LeasesTest, ALeaderGrantsOnlyWhatItsLastConfirmationCovers) {
    lag_ms = 1000;
    EXPECT_EQ(ask(kFollower, 10).value().until_ms, 7000 + kLeaseMs - 1000);
    lag_ms = kLeaseMs;
    EXPECT_FALSE(ask(kFollower, 10).has_value());
}

TEST_F(LeasesTest, OnlyTheLatestProcessOfAMemberGetsALease) {
    EXPECT_FALSE(ask(NodeId{9}, 10).has_value());
    EXPECT_TRUE(ask(kFollower, 10, 2).has_value());
    EXPECT_FALSE(ask(kFollower, 10, 1).has_value());
}

TEST_F(LeasesTest, TheLeaseOfAnOnlyMemberIsEndless) {
    log.members = {kLeader};
    EXPECT_EQ(ask(kLeader, 10).value().until_ms, kEndlessLease);
}

TEST_F(LeasesTest, ANewLeaderAssumesThatEveryMemberHasALease) {
    renew({kLeader, kFollower}, 10);
    EXPECT_EQ(settled(), 0U);
    now_ms += kLeaseMs;
    EXPECT_EQ(settled(), 0U);
    now_ms += kLeaseMs / 9;
    EXPECT_EQ(settled(), 10U);
}

TEST_F(LeasesTest, ASilentNodeDelaysTheChangesOfOneLease) {
    now_ms += kServiceMs;
    renew({kLeader, kFollower, kStraggler}, 10);
    log.last = log.committed = 11;
    renew({kLeader, kFollower}, 11);
    EXPECT_EQ(settled(), 10U);
    now_ms += kLeaseMs + kLeaseMs / 9;
    EXPECT_EQ(settled(), 11U);
    log.last = log.committed = 12;
    renew({kLeader, kFollower}, 12);
    EXPECT_EQ(settled(), 12U);
}

TEST_F(LeasesTest, ARefusedConnectionExpelsANodeButEndsNoLease) {
    renew({kLeader, kFollower, kStraggler}, 10);
    log.last = log.committed = 11;
    EXPECT_FALSE(leases.is_lost(now_ms, kStraggler, true));
    now_ms += 2 * kRenewalMs;
    renew({kLeader, kFollower}, 11);
    EXPECT_TRUE(leases.is_lost(now_ms, kStraggler, true));
    EXPECT_FALSE(leases.is_lost(now_ms, kStraggler, false));
    EXPECT_EQ(settled(), 10U);
}

TEST_F(LeasesTest, ANodeThatStopsOrRestartsDelaysNothing) {
    now_ms += kServiceMs;
    renew({kLeader, kFollower, kStraggler}, 10);
    log.last = log.committed = 11;
    renew({kLeader}, 11);
    leases.release(kFollower);
    EXPECT_TRUE(leases.is_lost(now_ms, kFollower, false));
    ASSERT_TRUE(ask(kStraggler, 0, 2).has_value());
    EXPECT_EQ(settled(), 11U);
}

TEST_F(LeasesTest, ANodeThatAsksButNeverCatchesUpIsLost) {
    renew({kFollower}, 10);
    now_ms += kServiceMs;
    log.confirmed_ms = now_ms;
    ASSERT_TRUE(leases.grant(now_ms, {kFollower, 1, 7001, 10, false}, log).has_value());
    EXPECT_TRUE(leases.is_lost(now_ms, kFollower, false));
}

TEST_F(LeasesTest, OnlyOneOfTwoNodesThatDoNotReachEachOtherGetsALease) {
    renew({kLeader, kFollower, kStraggler}, 10);
    for (std::uint64_t passed = 0; passed < kServiceMs; passed += kRenewalMs) {
        now_ms += kRenewalMs;
        EXPECT_TRUE(gets_lease(kLeader, {}));
        EXPECT_TRUE(gets_lease(kFollower, {kStraggler}));
        EXPECT_FALSE(gets_lease(kStraggler, {}, {}, passed < kLeaseMs));
    }
    EXPECT_TRUE(leases.is_lost(now_ms, kStraggler, false));
    EXPECT_TRUE(gets_lease(kFollower, {}));
    EXPECT_TRUE(gets_lease(kStraggler, {}, {}, false));
}

TEST_F(LeasesTest, TheNodeThatReachesFewerOthersGivesWay) {
    renew({kFollower, kStraggler}, 10);
    EXPECT_FALSE(gets_lease(kLeader, {kFollower, kStraggler}));
    EXPECT_TRUE(gets_lease(kFollower, {kLeader}));
    EXPECT_TRUE(gets_lease(kStraggler, {kLeader}));
}

TEST_F(LeasesTest, ANodeThatReturnsTakesNoLeaseFromAnother) {
    EXPECT_TRUE(gets_lease(kStraggler, {kFollower}));
    EXPECT_FALSE(gets_lease(kFollower, {kStraggler}, {}, false));
    EXPECT_TRUE(gets_lease(kStraggler, {kFollower}));
}

TEST_F(LeasesTest, ANodeThatHangsTakesNoLeaseFromAnother) {
    renew({kFollower}, 10);
    now_ms += kUnreachedMs;
    EXPECT_TRUE(gets_lease(kStraggler, {kFollower}));
}

TEST_F(LeasesTest, ANodeThatClientsWaitForIsLostOnlyWithoutALease) {
    now_ms += kServiceMs;
    renew({kStraggler}, 10);
    now_ms += kLeaseMs;
    ASSERT_TRUE(gets_lease(kFollower, {kStraggler}, {kStraggler}));
    EXPECT_FALSE(leases.is_lost(now_ms, kStraggler, false));
    now_ms += kLeaseMs / 9;
    EXPECT_TRUE(leases.is_lost(now_ms, kStraggler, false));
    ASSERT_TRUE(gets_lease(kFollower, {kStraggler}));
    EXPECT_FALSE(leases.is_lost(now_ms, kStraggler, false));
}

TEST_F(LeasesTest, AProposalNeedsARecentEchoOfThisLeader) {
    const LeaderTime echo = ask(kFollower, 10).value().granted;
    EXPECT_TRUE(leases.admits(now_ms + kLeaseMs, echo));
    EXPECT_FALSE(leases.admits(now_ms + kLeaseMs + 500, echo));
    EXPECT_FALSE(leases.admits(now_ms, {Term{4}, echo.ms}));
}

TEST(PendingGrants, ALeaseBeginsWhenItsLogIsApplied) {
    PendingGrants grants;
    for (const std::uint64_t index : {5U, 9U, 7U, 12U}) grants.add({1, 100 * index, index, {}});
    EXPECT_FALSE(grants.take(4).has_value());
    EXPECT_EQ(grants.take(8).value().index, 7U);
    EXPECT_FALSE(grants.take(9).has_value());
    EXPECT_EQ(grants.take(12).value().index, 12U);
}

TEST(LeaseMessages, SurviveTheirEncodingButNoCut) {
    const std::array<LeaseMessage, 4> messages{
        LeaseRequest{kFollower, 2, 3, 4, true, {kLeader, kStraggler}, {kLeader}},
        LeaseGrant{1, 2, 3, {kTerm, 4}},
        Settled{9},
        LeasedProposal{{kTerm, 4}, "change"}};
    for (const LeaseMessage& message : messages) {
        const Bytes bytes = encode_lease_message(message);
        EXPECT_EQ(decode_lease_message(bytes).value(), message);
        EXPECT_TRUE(decode_lease_message(bytes.substr(0, bytes.size() - 1)).has_error());
        EXPECT_TRUE(decode_lease_message(bytes + "x").has_error());
    }
}

/// Nodes with slow clocks apply the log at their own pace, and their messages take up to five
/// seconds.
class LeaseHistory {
public:
    explicit LeaseHistory(std::uint64_t seed) : random_(seed) {}

    void step() {
        now_ms_ += random_() % 100;
        if (random_() % 10 == 0) log_.last = ++log_.committed;
        if (random_() % 200 == 0)
            leases_ = Leases(Term{leases_.term().value() + 1}, now_ms_, log_.members);
        log_.confirmed_ms = now_ms_;
        for (std::size_t i = 0; i < nodes_.size(); ++i) step(nodes_.at(i), log_.members.at(i));
        (void)leases_.take_settled(now_ms_, log_.committed);
    }
    /// Returns true if a node that has a lease lacks a change that counts as settled.
    bool has_stale_node() const {
        return std::ranges::any_of(nodes_, [this](const Node& node) {
            return slow_clock() < node.until_ms && node.applied < leases_.settled().index;
        });
    }
    std::uint64_t settled() const { return leases_.settled().index; }

private:
    struct Node {
        std::uint64_t applied = 0;
        std::uint64_t until_ms = 0;
        std::uint64_t hangs_until_ms = 0;
        PendingGrants grants;
        std::multimap<std::uint64_t, LeaseMessage> in_transit;
    };

    std::uint64_t slow_clock() const { return now_ms_ * 9 / 10; }
    std::uint64_t arrival() { return now_ms_ + random_() % (random_() % 8 == 0 ? 5000 : 50); }

    void step(Node& node, NodeId id) {
        if (random_() % 100 == 0) node.hangs_until_ms = now_ms_ + random_() % 8000;
        if (node.hangs_until_ms <= now_ms_) {
            node.applied = std::min(log_.committed, node.applied + random_() % 3);
            node.in_transit.emplace(
                arrival(), LeaseRequest{id, 1, slow_clock(), node.applied, true});
        }
        while (!node.in_transit.empty() && node.in_transit.begin()->first <= now_ms_) {
            const LeaseMessage message = node.in_transit.extract(node.in_transit.begin()).mapped();
            if (const auto* const grant = std::get_if<LeaseGrant>(&message))
                node.grants.add(*grant);
            else if (
                const auto reply = leases_.grant(now_ms_, std::get<LeaseRequest>(message), log_))
                node.in_transit.emplace(arrival(), *reply);
        }
        if (const auto grant = node.grants.take(node.applied))
            node.until_ms = std::max(node.until_ms, grant->until_ms);
    }

    std::mt19937_64 random_;
    std::uint64_t now_ms_ = kElectedMs;
    Leases::Log log_{0, 1, 1, {kLeader, kFollower, kStraggler}};
    Leases leases_{kTerm, kElectedMs, log_.members};
    std::array<Node, 3> nodes_;
};

TEST(LeaseSimulation, NoNodeServesWithoutASettledChange) {
    std::uint64_t settled = 0;
    for (const std::uint64_t seed : storage::seeds(50)) {
        LeaseHistory history(seed);
        for (int step = 0; step < 2000; ++step) {
            history.step();
            ASSERT_FALSE(history.has_stale_node()) << "LEVERET_SEED=" << seed << ", step " << step;
            settled = std::max(settled, history.settled());
        }
    }
    EXPECT_GT(settled, 100U);
}

}  // namespace
}  // namespace lvt::cluster
