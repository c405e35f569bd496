// Definitions, clients and transactions share one budget.
#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"
#include "tests/broker/core/support/sim_cluster.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <malloc.h>

namespace lvt::broker {
namespace {

constexpr std::uint64_t kBudget = 1'000'000;

SimOptions with_budget() {
    SimOptions options;
    options.core.pinned_bytes_max = kBudget;
    return options;
}

ChangeDefinitions import_of_queues(int count, ByteView prefix = "q") {
    ChangeDefinitions request;
    request.is_import = true;
    for (int i = 0; i < count; ++i) {
        PutQueue queue;
        queue.vhost = "/";
        queue.name = fmt::format("{}{}", prefix, i);
        queue.durable = true;
        request.commands.emplace_back(std::move(queue));
    }
    return request;
}

bool has_no_room(const AdminReply& reply) {
    return reply.outcome == AdminOutcome::invalid && reply.text.starts_with("no room for");
}

class MemoryBudget : public testing::Test {
protected:
    MemoryBudget() { client.open_channel(1); }

    /// Defines twice as much as the budget allows, as an earlier version may have done.
    void exceed_budget() {
        broker.core().set_pinned_bytes_max(0);
        ASSERT_EQ(broker.administer(import_of_queues(1000)).outcome, AdminOutcome::done);
        broker.core().set_pinned_bytes_max(kBudget);
    }
    void publish_in_transaction(int kilobytes) {
        client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
        for (int i = 0; i < kilobytes / 10; ++i) client.publish(1, "", "q0", Bytes(10'000, 'x'));
        broker.run();
    }
    AdminReply change(MetadataCommand command) {
        return broker.administer(ChangeDefinitions{{std::move(command)}});
    }

    SimBroker broker{with_budget()};
    SimClient& client = broker.connect();
};

TEST_F(MemoryBudget, ATransactionGetsOnlyWhatDefinitionsLeave) {
    ASSERT_EQ(broker.administer(import_of_queues(250)).outcome, AdminOutcome::done);
    publish_in_transaction(600);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 506);
}

TEST_F(MemoryBudget, DefinitionsGetOnlyWhatTransactionsLeave) {
    publish_in_transaction(600);
    EXPECT_TRUE(has_no_room(broker.administer(import_of_queues(250))));
    client.call<amqp::TxRollbackOk>(1, amqp::TxRollback{});
    EXPECT_EQ(broker.administer(import_of_queues(250)).outcome, AdminOutcome::done);
}

TEST_F(MemoryBudget, EveryKindOfDefinitionIsRefusedWhenItIsFull) {
    exceed_budget();
    const auto definition = amqp::Table().add_long("max-length", 1);
    for (const MetadataCommand& command : std::vector<MetadataCommand>{
             PutVhost{"v"},
             PutUser{"u", {}, {}},
             PutPermissions{"guest", "/", "^longer than before$", ".*", ".*"},
             PutTopicPermissions{"guest", "/", "amq.topic", "a", "b"},
             PutPolicy{"/", "p", false, "", "all", 0, definition},
             PutBinding{"/", "amq.direct", true, "q0", "key", {}},
             PutGlobalParameter{"name", "1"},
             PutGlobalParameter{*global_name({"/", "shovel", "s"}), "{}"}})
        EXPECT_TRUE(has_no_room(change(command))) << command.index();
}

TEST_F(MemoryBudget, APolicyIsChargedForEveryQueueThatMayCopyIt) {
    const PutPolicy policy{
        "/", "p", false, "", "all", 0, amqp::Table().add_string("ha-mode", "all")};
    PutPolicy large = policy;
    large.definition = amqp::Table().add_string("federation-upstream", Bytes(250, 'u'));
    ASSERT_EQ(broker.administer(import_of_queues(290)).outcome, AdminOutcome::done);
    EXPECT_TRUE(has_no_room(change(large)));
    EXPECT_EQ(change(policy).outcome, AdminOutcome::done);
}

TEST_F(MemoryBudget, DataBeyondItOpensAndCanBeConsumedImportedAndDeleted) {
    exceed_budget();
    publish_in_transaction(20);
    client.call<amqp::TxCommitOk>(1, amqp::TxCommit{});
    broker.restart();
    SimClient& consumer = broker.connect();
    consumer.open_channel(1);
    consumer.declare_queue(1, "q0");
    EXPECT_TRUE(consumer.get(1, "q0").has_value());
    consumer.consume(1, "q999");
    EXPECT_EQ(broker.administer(import_of_queues(1000)).outcome, AdminOutcome::done);
    EXPECT_TRUE(has_no_room(broker.administer(import_of_queues(1001))));
    EXPECT_EQ(change(DeleteQueue{"/", "q5", {}}).outcome, AdminOutcome::done);
}

TEST_F(MemoryBudget, ConfiguredDefinitionsMayExceedItButNotAllMemory) {
    ChangeDefinitions request = import_of_queues(5000);
    request.is_configured = true;
    EXPECT_TRUE(has_no_room(broker.administer(request)));
    request.commands.resize(1000);
    EXPECT_EQ(broker.administer(request).outcome, AdminOutcome::done);
}

TEST_F(MemoryBudget, AParameterHasAtMostOneMebibyte) {
    broker.core().set_pinned_bytes_max(0);
    const AdminReply reply =
        change(PutGlobalParameter{*global_name({"/", "any", "p"}), Bytes((1 << 20) + 1, '1')});
    EXPECT_EQ(reply.text, "parameter 'p': value is longer than the limit of 1048576 bytes");
}

TEST_F(MemoryBudget, ConsumersAreRefusedUntilTheirChannelCloses) {
    client.declare_queue(1, "q");
    amqp::BasicConsume consume;
    consume.queue = "q";
    consume.arguments.add_string("note", Bytes(100'000, 'n'));
    for (int i = 0; i < 9; ++i) {
        consume.consumer_tag = std::to_string(i);
        client.call<amqp::BasicConsumeOk>(1, consume);
    }
    consume.consumer_tag = "last";
    EXPECT_EQ(client.call<amqp::ChannelClose>(1, consume).reply_code, 406);
    client.send(1, amqp::ChannelCloseOk{});
    client.open_channel(2);
    client.call<amqp::BasicConsumeOk>(2, consume);
}

TEST_F(MemoryBudget, ChannelsAndConnectionsAreRefusedBeyondTheirShare) {
    exceed_budget();
    SimClient& greedy = broker.connect();
    for (std::uint16_t channel = 1; channel < 100; ++channel)
        greedy.send(channel, amqp::ChannelOpen{});
    EXPECT_EQ(std::get<amqp::ConnectionClose>(greedy.take_all().back().method).reply_code, 530);
    greedy.drop();
    broker.run();
    int admitted = 0;
    while (admitted < 100 && broker.connect().take_all().empty()) ++admitted;
    EXPECT_GT(admitted, 5);
    EXPECT_LT(admitted, 100);
    broker.connect_owner().open_channel(1);
}

TEST_F(MemoryBudget, ATransactionIsRolledBackOnlyIfThatEndsAPersistentAlarm) {
    publish_in_transaction(600);
    const auto relieve = [&](std::uint64_t excess_bytes, bool persists) {
        broker.core().relieve_memory(excess_bytes, persists, broker.clock().now());
        broker.end_turn();
    };
    relieve(100'000, false);
    relieve(5'000'000, true);
    EXPECT_TRUE(client.take_all().empty());
    relieve(100'000, true);
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 506);
}

TEST_F(MemoryBudget, AnAlarmFreesTheCapacityOfQueuesThatAreEmptyAgain) {
    client.declare_queue(1, "q", false);
    for (int i = 0; i < 3000; ++i) client.publish(1, "", "q", "", false);
    broker.run();
    client.consume(1, "q", true);
    ASSERT_EQ(client.take_all().size(), 3000u);
    const std::size_t before = ::mallinfo2().uordblks;
    if (before == 0) GTEST_SKIP() << "a sanitizer has replaced malloc";
    broker.core().relieve_memory(1, false, broker.clock().now());
    EXPECT_LE(::mallinfo2().uordblks + 3000 * sizeof(QueuedMessage), before);
}

TEST(ClusterMemoryBudget, ANodeWithLessMemoryAppliesWhatAnotherHasAccepted) {
    SimCluster cluster;
    cluster.node(1).core().set_pinned_bytes_max(kBudget);
    cluster.node(0).begin(import_of_queues(1000));
    cluster.run();
    EXPECT_TRUE(has_no_room(cluster.node(1).administer(import_of_queues(1, "other"))));
    cluster.run();
    for (const std::size_t node : {0u, 1u})
        EXPECT_EQ(cluster.node(node).core().list_queues("/").size(), 1000u);
}

TEST(ClusterMemoryBudget, ProposalsThatAreNotYetCommittedCount) {
    SimCluster cluster;
    cluster.node(1).core().set_pinned_bytes_max(kBudget);
    cluster.hold_metadata(1, true);
    cluster.node(1).begin(import_of_queues(250, "first"));
    cluster.node(1).begin(import_of_queues(250, "second"));
    cluster.run();
    cluster.hold_metadata(1, false);
    cluster.run();
    EXPECT_EQ(cluster.node(0).core().list_queues("/").size(), 250u);
}

}  // namespace
}  // namespace lvt::broker
