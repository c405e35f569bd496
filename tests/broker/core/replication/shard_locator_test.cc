// The queue leader locator decides whether new queues spread over all shards.
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

class ShardLocatorTest : public testing::Test {
protected:
    using Counts = std::vector<std::size_t>;

    static SimClusterOptions locating(LeaderLocator locator) {
        SimClusterOptions out;
        out.nodes = 3;
        out.shards = true;
        out.core.replicate = Replicate::durable;
        out.core.leader_locator = locator;
        return out;
    }
    void declare(SimCluster& nodes, int count, const amqp::Table& arguments = {}) {
        SimClient& client = nodes.client(0);
        for (int i = 0; i < count; ++i) {
            amqp::QueueDeclare method;
            method.queue = "q" + std::to_string(declared++);
            method.durable = true;
            method.arguments = arguments;
            client.call<amqp::QueueDeclareOk>(1, method);
        }
    }
    /// Returns the number of queues of each shard. The first node leads the first shard.
    static Counts counts(SimCluster& nodes) {
        Counts out;
        for (const auto& [id, place] : nodes.node(1).core().topology().shards())
            out.push_back(place.queues);
        return out;
    }
    static amqp::Table quorum() { return amqp::Table().add_string("x-queue-type", "quorum"); }

    int declared = 0;
};

TEST_F(ShardLocatorTest, TheKeyFillsTheEmptiestShardsUnlessAnArgumentOverridesIt) {
    SimCluster nodes(locating(LeaderLocator::balanced));
    declare(nodes, 2, quorum().add_string("x-queue-leader-locator", "client-local"));
    declare(nodes, 2, amqp::Table().add_string("x-queue-master-locator", "client-local"));
    EXPECT_EQ(counts(nodes), (Counts{4, 0, 0}));
    declare(nodes, 8);
    EXPECT_EQ(counts(nodes), (Counts{4, 4, 4}));
    nodes.node(0).begin(ChangeDefinitions{{DeleteQueue{"/", "q0", {}}}, {}});
    nodes.run();
    EXPECT_EQ(counts(nodes), (Counts{3, 4, 4}));
}

TEST_F(ShardLocatorTest, ArgumentsOfBothSpellingsSpreadQueues) {
    SimCluster nodes(locating(LeaderLocator::client_local));
    declare(nodes, 3, quorum().add_string("x-queue-leader-locator", "balanced"));
    declare(nodes, 3, amqp::Table().add_string("x-queue-master-locator", "min-masters"));
    declare(nodes, 2);
    EXPECT_EQ(counts(nodes), (Counts{4, 2, 2}));
}

TEST_F(ShardLocatorTest, APolicySpreadsClassicAndQuorumQueues) {
    SimCluster nodes(locating(LeaderLocator::client_local));
    PutPolicy policy{"/", "spread", false, "^q", "queues", 0, {}};
    policy.definition.add_string("queue-leader-locator", "balanced");
    nodes.node(0).begin(ChangeDefinitions{{policy}, {}});
    nodes.run();
    declare(nodes, 3, quorum());
    declare(nodes, 3);
    EXPECT_EQ(counts(nodes), (Counts{2, 2, 2}));
}

TEST_F(ShardLocatorTest, ByDefaultTheQueuesOfAVirtualHostShareAShard) {
    SimCluster nodes(locating(CoreOptions().leader_locator));
    for (const std::size_t node : {1U, 2U, 0U})
        nodes.client(node).declare_queue(1, std::to_string(node));
    EXPECT_EQ(counts(nodes), (Counts{0, 3, 0}));
    declare(nodes, 1, quorum().add_string("x-queue-leader-locator", "client-local"));
    declare(nodes, 1);
    EXPECT_EQ(counts(nodes), (Counts{1, 4, 0}));
}

TEST_F(ShardLocatorTest, ByDefaultAnImportSpreadsItsVirtualHosts) {
    SimCluster nodes(locating(CoreOptions().leader_locator));
    ChangeDefinitions import;
    for (const char* const vhost : {"a", "b", "c"}) {
        import.commands.emplace_back(PutVhost{vhost});
        for (const Bytes& name : numbers(0, 4))
            import.commands.emplace_back(PutQueue{vhost, name, {}, true, false, false, {}, {}});
    }
    nodes.node(0).begin(std::move(import));
    nodes.run();
    EXPECT_EQ(counts(nodes), (Counts{4, 4, 4}));
    const Topology& topology = nodes.node(1).core().topology();
    for (const char* const name : {"a", "b", "c"}) {
        const VirtualHost& vhost = *topology.find_vhost(name);
        EXPECT_EQ(vhost.queues_in(vhost.find_queue("0")->home), 4U) << name;
    }
}

TEST_F(ShardLocatorTest, OneImportSpreadsItsQueues) {
    SimCluster nodes(locating(LeaderLocator::balanced));
    ChangeDefinitions import;
    for (const Bytes& name : numbers(0, 30))
        import.commands.emplace_back(PutQueue{"/", name, {}, true, false, false, {}, {}});
    nodes.node(0).begin(std::move(import));
    nodes.run();
    EXPECT_EQ(counts(nodes), (Counts{10, 10, 10}));
}

}  // namespace
}  // namespace lvt::broker
