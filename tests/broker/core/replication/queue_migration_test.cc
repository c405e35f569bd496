// Tests which queues are replicated, and how unreplicated queues migrate into shards.
#include "broker/core/replication/queue_migration.h"

#include "broker/core/topology/replicate_parameter.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using cluster::NodeId;

class QueueMigrationTest : public testing::Test {
protected:
    QueueMigrationTest() {
        topology.set_node(NodeId{1});
        apply(PutVhost{"/"});
    }
    void apply(const MetadataCommand& command) { ASSERT_TRUE(topology.apply(command).has_value()); }
    PutQueue queue(ByteView name, bool quorum = false) {
        PutQueue out;
        out.vhost = "/";
        out.name = name;
        out.uid = topology.next_queue_uid();
        out.durable = true;
        out.home = NodeId{1};
        if (quorum) out.arguments.add_string("x-queue-type", "quorum");
        return out;
    }
    void mirror(ByteView pattern) {
        PutPolicy policy{"/", "ha", false, Bytes(pattern), "all", 0, {}};
        policy.definition.add_string("ha-mode", "all");
        apply(policy);
    }
    /// Founds a shard that node 1 leads.
    void found(std::uint64_t shard, std::vector<NodeId> members) {
        apply(FoundShards{{{NodeId{shard}, std::move(members)}}});
        topology.set_server(NodeId{shard}, NodeId{1});
    }

    Topology topology;
};

TEST_F(QueueMigrationTest, TheSettingSelectsTheReplicatedQueues) {
    mirror("^m");
    using enum Replicate;
    const auto covered = [&](const PutQueue& one) {
        std::vector<Replicate> out;
        for (const Replicate which : {none, quorum, policy, durable})
            if (is_replicated(topology, which, one)) out.push_back(which);
        return out;
    };
    EXPECT_EQ(covered(queue("q", true)), (std::vector{quorum, policy, durable}));
    EXPECT_EQ(covered(queue("m")), (std::vector{policy, durable}));
    EXPECT_EQ(covered(queue("plain")), std::vector{durable});
    // A policy of mirrored queues does not apply to quorum queues; they are replicated anyway.
    EXPECT_EQ(covered(queue("mq", true)), (std::vector{quorum, policy, durable}));
    for (bool PutQueue::* const passing : {&PutQueue::exclusive, &PutQueue::auto_delete}) {
        PutQueue one = queue("m");
        one.*passing = true;
        EXPECT_TRUE(covered(one).empty());
    }
    PutQueue transient = queue("m");
    transient.durable = false;
    EXPECT_TRUE(covered(transient).empty());
}

TEST_F(QueueMigrationTest, AQueueThatIsThereIsTakenIntoAShardOfItsNodeAlone) {
    apply(queue("m1"));
    apply(queue("plain"));
    EXPECT_TRUE(plan_migration(topology, Replicate::policy).alone.empty());
    mirror("^m");
    // There is no shard at first, and then only one with other members.
    EXPECT_EQ(plan_migration(topology, Replicate::policy).alone, std::set{NodeId{1}});
    found(11, {NodeId{1}, NodeId{2}, NodeId{3}});
    EXPECT_EQ(plan_migration(topology, Replicate::policy).alone, std::set{NodeId{1}});
    EXPECT_TRUE(plan_migration(topology, Replicate::policy).moves.empty());
    found(12, {NodeId{1}});
    const QueueMigration found = plan_migration(topology, Replicate::policy);
    EXPECT_TRUE(found.alone.empty());
    ASSERT_EQ(found.moves.size(), 1u);
    apply(found.moves.front());
    const VirtualHost& vhost = *topology.find_vhost("/");
    EXPECT_EQ(vhost.find_queue("m1")->home, NodeId{12});
    EXPECT_FALSE(vhost.find_queue("plain")->replicated);
    EXPECT_TRUE(plan_migration(topology, Replicate::policy).moves.empty());
}

TEST_F(QueueMigrationTest, ManyQueuesMoveSomeAtATimeAndTheShardWaits) {
    found(11, {NodeId{1}});
    for (int i = 0; i < 1500; ++i) apply(queue("q" + std::to_string(i)));
    const QueueMigration first = plan_migration(topology, Replicate::durable);
    EXPECT_EQ(first.moves.size(), 1000u);
    EXPECT_EQ(first.alone, std::set{NodeId{1}});
    for (const MetadataCommand& one : first.moves) apply(one);
    const QueueMigration second = plan_migration(topology, Replicate::durable);
    EXPECT_EQ(second.moves.size(), 500u);
    EXPECT_TRUE(second.alone.empty());
}

/// The metadata leader makes this query every second.
TEST_F(QueueMigrationTest, TheQueuesAreScannedOnlyAfterAChange) {
    MigrationWatch watch;
    const auto changes = [&](const MetadataCommand& command) {
        const std::uint64_t before = topology.placement_epoch();
        apply(command);
        return topology.placement_epoch() != before;
    };
    EXPECT_TRUE(changes(queue("q")));
    EXPECT_EQ(watch.update(topology, Replicate::durable).alone, std::set{NodeId{1}});
    EXPECT_TRUE(watch.update(topology, Replicate::none).alone.empty());
    EXPECT_FALSE(changes(PutGlobalParameter{"x", "1"}));
    EXPECT_FALSE(changes(PutBinding{"/", "amq.direct", true, "q", "k", {}}));
    PutQueue reply_queue = queue("reply");
    reply_queue.exclusive = true;
    EXPECT_FALSE(changes(reply_queue));
    EXPECT_FALSE(changes(DeleteQueue{"/", "reply", {}}));
    EXPECT_FALSE(changes(PutPolicy{"/", "none", false, "^x", "all", 0, {}}));
    PutPolicy ha{"/", "ha", false, "^q", "all", 0, {}};
    ha.definition.add_string("ha-mode", "all");
    EXPECT_TRUE(changes(ha));
    EXPECT_EQ(watch.update(topology, Replicate::policy).alone, std::set{NodeId{1}});
    EXPECT_TRUE(changes(DeleteQueue{"/", "q", {}}));
    EXPECT_TRUE(watch.update(topology, Replicate::policy).alone.empty());
    EXPECT_TRUE(changes(FoundShards{{{NodeId{11}, {NodeId{1}}}}}));
    PutQueue of_shard = queue("r");
    of_shard.home = NodeId{11};
    EXPECT_FALSE(changes(of_shard));
}

}  // namespace
}  // namespace lvt::broker
