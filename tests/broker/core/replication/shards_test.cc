#include "broker/core/replication/shards.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

constexpr cluster::NodeId kOnlyShard{1001};

/// A node that has Shards, but no queues, sessions or streams.
struct ShardMember final : ShardListener, WaiterListener {
    void on_shard_gained(cluster::NodeId, cluster::Term) override { leads = true; }
    void on_shard_lost(cluster::NodeId) override { leads = false; }
    std::vector<storage::DeliveredAtStopEntry> unacknowledged(cluster::NodeId) override {
        return {};
    }
    void on_handover() override {}
    void on_lease_regained(cluster::NodeId) override {}
    void on_member_left(cluster::NodeId, cluster::NodeId) override {}
    void on_due(Waiter& waiter) override {
        shards.open(kOnlyShard, std::get<Waiter::ShardOpened>(waiter.action).term);
    }

    void turn() {
        shards.on_timer();
        shards.submit();
        const storage::Lsn last = core.commits.build(core.output.store, core.topology);
        shards.on_built(last);
        shards.on_durable(last);
        core.commits.on_durable(shards.agreed(), core.topology, core.output.store);
        core.waiters.run_due(core.commits, *this);
    }
    bool delivers() const {
        return leads &&
               core.topology.shards().at(kOnlyShard).leader_lease_until > core.now.monotonic;
    }

    NullLogSink log;
    SeededRandom random{1};
    CoreContext core{{.durable = true}, random, log};
    QueueLogReader reader;
    Shards shards{core, reader, *this};
    bool leads = false;
    bool is_cut_off = false;
};

class ShardsTest : public testing::Test {
protected:
    ShardsTest() {
        const std::vector ids{cluster::NodeId{1}, cluster::NodeId{2}, cluster::NodeId{3}};
        for (std::size_t i = 0; i < members.size(); ++i) {
            CoreContext& core = members[i].core;
            for (std::size_t drawn = 0; drawn < i; ++drawn) (void)core.random.next();
            core.node = {ids[i], 1};
            core.topology.set_node(ids[i]);
            EXPECT_TRUE(core.topology.apply(FoundShards{{{kOnlyShard, ids}}}).has_value());
            members[i].shards.on_definitions();
        }
        pass(200);
    }
    void pass(int milliseconds) {
        while (milliseconds-- > 0) {
            for (ShardMember& member : members) ++member.core.now.monotonic;
            for (ShardMember& from : members) {
                from.turn();
                for (const GroupMessage& message :
                     std::exchange(from.core.output.group_messages, {})) {
                    ShardMember& to = members.at(message.to.value() - 1);
                    if (!from.is_cut_off && !to.is_cut_off)
                        to.shards.receive(cluster::decode_message(message.bytes.join()).value());
                }
            }
            ASSERT_LE(std::ranges::count_if(members, &ShardMember::delivers), 1);
        }
    }

    std::array<ShardMember, 3> members;
};

TEST_F(ShardsTest, TheFirstFounderLeadsAtOnce) { EXPECT_TRUE(members[0].delivers()); }

TEST_F(ShardsTest, ALeaderThatIsCutOffIsReplaced) {
    members[0].is_cut_off = true;
    pass(2000);
    EXPECT_FALSE(members[0].leads);
    EXPECT_TRUE(members[1].delivers() || members[2].delivers());
}

TEST_F(ShardsTest, AfterASuspicionTheNextLeaderWaitsForTheOldLease) {
    members[0].is_cut_off = true;
    for (const std::size_t other : {1u, 2u}) members[other].shards.on_node_gone(cluster::NodeId{1});
    pass(100);
    EXPECT_TRUE(members[0].delivers());
    EXPECT_TRUE(members[1].leads || members[2].leads);
    pass(250);
    EXPECT_TRUE(members[1].delivers() || members[2].delivers());
}

TEST_F(ShardsTest, OnlyTheLeaderHandsOver) {
    members[0].core.topology.note_member(cluster::NodeId{3}, "rabbit@c", true);
    EXPECT_FALSE(members[1].shards.hand_over(kOnlyShard, cluster::NodeId{3}));
    EXPECT_TRUE(members[0].shards.hand_over(kOnlyShard, cluster::NodeId{3}));
    pass(400);
    EXPECT_TRUE(members[2].delivers());
}

TEST(TakenPublishes, TheNextLeaderKnowsThatAllAfterTheLastRejectionWereAccepted) {
    const cluster::NodeId node{2};
    TakenPublishes first;
    for (std::uint64_t number = 5; number <= 8; ++number) {
        ASSERT_TRUE(first.take(node, {1, number}));
        first.note_answer(node, {1, number}, number != 6);
        EXPECT_EQ(first.was_accepted(node, {1, 5}), number == 5);
    }
    Bytes encoded;
    append_marks(encoded, first.marks());
    PublishMarks committed;
    read_marks(encoded, committed);
    const TakenPublishes next(committed);
    EXPECT_FALSE(next.was_accepted(node, {1, 6}));
    EXPECT_TRUE(next.was_accepted(node, {1, 7}));
    EXPECT_FALSE(next.was_accepted(node, {2, 7}));
    EXPECT_FALSE(next.was_accepted(cluster::NodeId{3}, {1, 7}));
}

}  // namespace
}  // namespace lvt::broker
