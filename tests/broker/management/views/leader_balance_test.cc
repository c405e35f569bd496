// Which shards change their leaders.
#include "broker/management/views/leader_balance.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using cluster::NodeId;

class LeaderBalance : public testing::Test {
protected:
    /// Shards 11, 12, ... that nodes 1, 2 and 3 keep.
    explicit LeaderBalance(std::uint64_t shards = 3) {
        topology.set_node(NodeId{1});
        apply(PutVhost{"/"});
        FoundShards found;
        for (std::uint64_t i = 0; i < shards; ++i) {
            FoundShards::Shard& shard = found.shards.emplace_back();
            shard.id = NodeId{11 + i};
            for (std::uint64_t node = 0; node < 3; ++node)
                shard.members.emplace_back(1 + (i + node) % 3);
        }
        apply(found);
        for (std::uint64_t node = 2; node <= 3; ++node)
            topology.note_member(NodeId{node}, "rabbit@" + std::to_string(node), true);
    }
    void apply(const MetadataCommand& command) { ASSERT_TRUE(topology.apply(command).has_value()); }
    void declare(std::uint64_t shard, int count, const char* type = "quorum") {
        for (; count > 0; --count) {
            PutQueue queue;
            queue.vhost = "/";
            queue.name = type + std::to_string(++declared);
            queue.uid = storage::QueueUid(declared);
            queue.durable = true;
            queue.arguments.add_string("x-queue-type", type);
            queue.home = NodeId{shard};
            apply(queue);
        }
    }
    void serve(std::uint64_t shard, std::uint64_t node) {
        topology.set_server(NodeId{shard}, NodeId{node});
    }
    /// As "shard>node".
    std::vector<std::string> plan(const QueueChoice& choice = {}) {
        std::vector<std::string> out;
        for (const HandOverShard& one : balance_leaders(topology, choice))
            out.push_back(std::to_string(one.shard.value()) + ">" + std::to_string(one.to.value()));
        return out;
    }

    Topology topology;
    std::uint64_t declared = 0;
};

using Plan = std::vector<std::string>;

TEST_F(LeaderBalance, EachNodeGetsAShard) {
    for (const std::uint64_t shard : {11u, 12u, 13u}) serve(shard, 2), declare(shard, 2);
    EXPECT_EQ(plan(), (Plan{"11>1", "12>3"}));
}

TEST_F(LeaderBalance, WhatIsEvenStays) {
    serve(11, 1), serve(12, 2), serve(13, 3);
    declare(11, 100);
    EXPECT_EQ(plan(), Plan{});
}

TEST_F(LeaderBalance, QueuesCountAndNotShards) {
    serve(11, 2), serve(12, 2), serve(13, 3);
    declare(11, 1), declare(12, 1), declare(13, 10);
    EXPECT_EQ(plan(), Plan{"11>1"});
}

TEST_F(LeaderBalance, ShardsWithoutQueuesAreSpreadToo) {
    for (const std::uint64_t shard : {11u, 12u, 13u}) serve(shard, 3);
    EXPECT_EQ(plan().size(), 2u);
}

TEST_F(LeaderBalance, WhoIsAwayGetsNothing) {
    for (const std::uint64_t shard : {11u, 12u, 13u}) serve(shard, 2), declare(shard, 2);
    topology.note_member(NodeId{3}, "rabbit@3", false);
    EXPECT_EQ(plan(), Plan{"11>1"});
}

TEST_F(LeaderBalance, OthersThanTheChosenQueuesStay) {
    for (const std::uint64_t shard : {11u, 12u, 13u}) serve(shard, 2);
    declare(11, 2, "classic"), declare(12, 2), declare(13, 2);
    QueueChoice choice;
    choice.type = QueueType::quorum;
    const Plan moved = plan(choice);
    ASSERT_EQ(moved.size(), 1u);
    EXPECT_NE(moved.front().substr(0, 2), "11");
    choice.queues = *Regex::parse("no such");
    EXPECT_EQ(plan(choice), Plan{});
}

TEST(LeaderBalanceIds, AreReadAsTheyAreWritten) {
    EXPECT_EQ(id_text(NodeId{0xabc}), "0000000000000abc");
    EXPECT_EQ(id_of(id_text(NodeId{0xabc})), NodeId{0xabc});
    EXPECT_EQ(id_of("x"), NodeId{});
}

}  // namespace
}  // namespace lvt::broker
