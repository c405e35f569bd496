// One client's work must not delay the others. Long work is spread over turns, stays in order, and
// loses nothing.
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/sim_broker.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

constexpr int kTurnQueues = 1'000;
constexpr int kTurnPublishes = 200;

class Turns : public testing::TestWithParam<std::size_t> {
protected:
    Turns() : broker(options()) {
        client(flooder);
        client(neighbour);
        amqp::ExchangeDeclare exchange;
        exchange.exchange = "all";
        exchange.type = "fanout";
        flooder->call<amqp::ExchangeDeclareOk>(1, exchange);
        for (int i = 0; i < kTurnQueues; ++i) {
            flooder->declare_queue(1, fmt::format("q{}", i), false);
            amqp::QueueBind bind;
            bind.queue = fmt::format("q{}", i);
            bind.exchange = "all";
            flooder->call<amqp::QueueBindOk>(1, bind);
        }
        neighbour->declare_queue(1, "small", false);
    }
    static SimOptions options() {
        SimOptions options;
        options.lanes = GetParam();
        return options;
    }
    void client(SimClient*& to) {
        to = &broker.connect();
        to->open_channel(1);
    }
    void flood() {
        for (int i = 0; i < kTurnPublishes; ++i)
            flooder->publish(1, "all", "", fmt::format("{}", i), false);
    }

    SimBroker broker;
    SimClient* flooder = nullptr;
    SimClient* neighbour = nullptr;
};

TEST_P(Turns, NeighbourIsServedBeforeAFloodOfCopiesIsThrough) {
    flood();
    // The flood is being enqueued when the other client publishes.
    for (int step = 0; step < 10'000 && broker.queue("q0").messages_ready == 0; ++step)
        broker.run(1);
    neighbour->publish(1, "", "small", "mine", false);
    amqp::BasicGet get;
    get.queue = "small";
    get.no_ack = true;
    neighbour->send(1, get);
    std::vector<Received> got;
    while (got.empty()) {
        broker.run(1);
        got = neighbour->poll();
    }
    EXPECT_TRUE(std::holds_alternative<amqp::BasicGetOk>(got[0].method));
    EXPECT_LT(broker.queue("q999").messages_ready, static_cast<std::uint64_t>(kTurnPublishes));
    broker.run();
    EXPECT_EQ(broker.queue("q999").messages_ready, static_cast<std::uint64_t>(kTurnPublishes));
}

TEST_P(Turns, YieldedPublishesKeepTheirOrderAndPrecedeLaterReplies) {
    flooder->call<amqp::ConfirmSelectOk>(1, amqp::ConfirmSelect{});
    flood();
    amqp::QueueDeclare passive;
    passive.queue = "q7";
    passive.passive = true;
    flooder->send(1, passive);
    std::uint64_t confirmed = 0;
    std::uint32_t counted = 0;
    for (const Received& received : flooder->take_all()) {
        if (const auto* const ack = std::get_if<amqp::BasicAck>(&received.method))
            confirmed = std::max(confirmed, ack->delivery_tag);
        if (const auto* const ok = std::get_if<amqp::QueueDeclareOk>(&received.method))
            counted = ok->message_count;
    }
    EXPECT_EQ(confirmed, static_cast<std::uint64_t>(kTurnPublishes));
    EXPECT_EQ(counted, static_cast<std::uint32_t>(kTurnPublishes));
    for (int i = 0; i < kTurnPublishes; ++i) {
        const auto got = neighbour->get(1, "q500");
        ASSERT_TRUE(got);
        EXPECT_EQ(got->body, fmt::format("{}", i));
    }
}

TEST_P(Turns, AQueueKeepsAllBindingsUnlessItsConditionalDeletionSucceeds) {
    constexpr std::size_t kBindings = 5'000;
    const auto find = [&] { return broker.core().topology().find_vhost("/")->find_queue("small"); };
    for (std::size_t i = 0; i < kBindings; ++i)
        flooder->send(1, amqp::QueueBind{0, "small", "amq.direct", std::to_string(i), true, {}});
    broker.run();
    const std::size_t bound = find()->bound_from.size();
    ASSERT_GE(bound, kBindings);
    flooder->send(1, amqp::QueueDelete{.queue = "small", .if_empty = true});
    for (int step = 0; step < 10'000 && find(); ++step) {
        ASSERT_EQ(find()->bound_from.size(), bound);
        broker.run(1);
    }
    flooder->expect<amqp::QueueDeleteOk>();
}

TEST_P(Turns, CloseWaitsForWhatWasPublishedBeforeIt) {
    flood();
    flooder->call<amqp::ConnectionCloseOk>(0, amqp::ConnectionClose{200, "bye", 0, 0});
    EXPECT_EQ(broker.queue("q3").messages_ready, static_cast<std::uint64_t>(kTurnPublishes));
}

TEST_P(Turns, PublishesOfAClientThatIsGoneAreCarriedOut) {
    flood();
    broker.run(5);
    flooder->drop();
    broker.run();
    const std::uint64_t ready = broker.queue("q0").messages_ready;
    for (int i = 0; i < kTurnQueues; i += 111)
        EXPECT_EQ(broker.queue(fmt::format("q{}", i)).messages_ready, ready);
    neighbour->publish(1, "all", "", "later", false);
    broker.run();
    EXPECT_EQ(broker.queue("q0").messages_ready, ready + 1);
}

TEST_P(Turns, NeighbourIsServedBeforeALongImportIsThrough) {
    constexpr int kImported = 20'000;
    ChangeDefinitions import;
    import.is_import = true;
    for (int i = 0; i < kImported; ++i)
        import.commands.emplace_back(
            PutQueue{"/", fmt::format("i{}", i), {}, true, false, false, {}, {}});
    neighbour->publish(1, "", "small", "mine", false);
    amqp::BasicGet get;
    get.queue = "small";
    get.no_ack = true;
    neighbour->send(1, get);
    broker.begin(import);
    const VirtualHost& vhost = *broker.core().topology().find_vhost("/");
    std::vector<Received> got;
    while (got.empty()) {
        broker.run(1);
        got = neighbour->poll();
    }
    EXPECT_FALSE(vhost.find_queue("i19999"));
    broker.run();
    EXPECT_TRUE(vhost.find_queue("i19999"));
}

class LargeTransaction : public testing::Test {
protected:
    static constexpr int kMessages = 30'000;

    LargeTransaction() {
        client.open_channel(1);
        client.declare_queue(1, "q");
        client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
        for (int i = 0; i < kMessages; ++i) client.publish(1, "", "q", fmt::format("{}", i));
        broker.run();
    }
    /// Starts the commit, and returns while it needs more turns.
    void begin_commit() {
        client.send(1, amqp::TxCommit{});
        for (int step = 0; step < 1'000 && broker.queue("q").messages_ready == 0; ++step)
            broker.run(1);
        ASSERT_GT(broker.queue("q").messages_ready, 0u);
        ASSERT_LT(broker.queue("q").messages_ready, static_cast<std::uint64_t>(kMessages));
    }

    SimBroker broker{SimOptions{.lanes = 2}};
    SimClient& client = broker.connect();
};

TEST_F(LargeTransaction, IsWrittenAsAWhole) {
    begin_commit();
    broker.crash();
    EXPECT_EQ(broker.queue("q").messages_ready, 0u);
}

TEST_F(LargeTransaction, IsAnsweredWhenAllOfItIsThere) {
    begin_commit();
    client.expect<amqp::TxCommitOk>();
    broker.crash();
    EXPECT_EQ(broker.queue("q").messages_ready, static_cast<std::uint64_t>(kMessages));
}

TEST_F(LargeTransaction, IsDoneAsAWholeWhenItsClientGoesMeanwhile) {
    begin_commit();
    client.drop();
    broker.run();
    EXPECT_EQ(broker.queue("q").messages_ready, static_cast<std::uint64_t>(kMessages));
    broker.crash();
    EXPECT_EQ(broker.queue("q").messages_ready, static_cast<std::uint64_t>(kMessages));
}

TEST_F(LargeTransaction, LetsOthersCommitAfterIt) {
    SimClient& other = broker.connect();
    other.open_channel(1);
    other.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    for (int i = 0; i < kMessages; ++i) other.publish(1, "", "q", "other");
    broker.run();
    begin_commit();
    other.send(1, amqp::TxCommit{});
    client.expect<amqp::TxCommitOk>();
    other.expect<amqp::TxCommitOk>();
    EXPECT_EQ(broker.queue("q").messages_ready, 2u * kMessages);
}

/// A consumer has so many unacknowledged messages that requeuing them takes several turns.
class LargeUnackedBacklog : public testing::TestWithParam<std::size_t> {
protected:
    static constexpr int kMessages = 50'000;

    LargeUnackedBacklog() : broker(options()), holder(broker.connect()), other(broker.connect()) {
        holder.open_channel(1);
        other.open_channel(1);
        holder.declare_queue(1, "q", false);
        for (int i = 0; i < kMessages; ++i) other.publish(1, "", "q", fmt::format("{}", i), false);
        broker.run();
        amqp::BasicQos qos;
        qos.prefetch_count = 60'000;
        holder.call<amqp::BasicQosOk>(1, qos);
        holder.consume(1, "q");
        broker.run();
        EXPECT_EQ(holder.take_bodies().size(), static_cast<std::size_t>(kMessages));
    }
    static SimOptions options() {
        SimOptions options;
        options.lanes = GetParam();
        return options;
    }
    void expect_all_in_order() {
        broker.run();
        ASSERT_EQ(broker.queue("q").messages_ready, static_cast<std::uint64_t>(kMessages));
        for (int i = 0; i < kMessages; ++i) {
            const auto got = other.get(1, "q");
            ASSERT_TRUE(got);
            ASSERT_EQ(got->body, fmt::format("{}", i));
            ASSERT_TRUE(std::get<amqp::BasicGetOk>(got->method).redelivered);
        }
    }

    SimBroker broker;
    SimClient& holder;
    SimClient& other;
};

TEST_P(LargeUnackedBacklog, IsRequeuedWhenTheConnectionDrops) {
    holder.drop();
    expect_all_in_order();
}

TEST_P(LargeUnackedBacklog, IsRequeuedWhenTheChannelCloses) {
    holder.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{200, "bye", 0, 0});
    expect_all_in_order();
}

TEST_P(LargeUnackedBacklog, ComesAgainAfterARecover) {
    holder.send(1, amqp::BasicRecover{true});
    const std::vector<Bytes> bodies = holder.take_bodies();
    ASSERT_EQ(bodies.size(), static_cast<std::size_t>(kMessages));
    for (int i = 0; i < kMessages; ++i)
        ASSERT_EQ(bodies[static_cast<std::size_t>(i)], fmt::format("{}", i));
}

TEST_P(LargeUnackedBacklog, IsGoneWithOneAck) {
    holder.ack(1, kMessages, true);
    broker.run();
    holder.drop();
    broker.run();
    EXPECT_EQ(broker.queue("q").messages_ready, 0u);
}

INSTANTIATE_TEST_SUITE_P(Lanes, LargeUnackedBacklog, testing::Values(0, 3));
INSTANTIATE_TEST_SUITE_P(Lanes, Turns, testing::Values(0, 3));

constexpr std::uint64_t kLimit = 1'000'000;

TEST(MemoryLimits, TheLargestTransactionGoesAndTheOthersStay) {
    SimOptions options;
    options.core.pinned_bytes_max = kLimit;
    SimBroker broker(options);
    SimClient& small = broker.connect();
    SimClient& large = broker.connect();
    for (SimClient* const client : {&small, &large}) {
        client->open_channel(1);
        client->declare_queue(1, "q", false);
        client->call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    }
    for (int i = 0; i < 9; ++i) large.publish(1, "", "q", Bytes(100'000, 'l'), false);
    broker.run();
    small.publish(1, "", "q", Bytes(100'000, 's'), false);
    const auto closed = large.expect<amqp::ConnectionClose>();
    EXPECT_EQ(closed.reply_code, 506);
    EXPECT_NE(closed.reply_text.find("vm_memory_high_watermark"), Bytes::npos);
    small.call<amqp::TxCommitOk>(1, amqp::TxCommit{});
    EXPECT_EQ(broker.queue("q").messages_ready, 1u);
}

TEST(MemoryLimits, AFinishedTransactionFreesItsMemory) {
    SimOptions options;
    options.core.pinned_bytes_max = kLimit;
    SimBroker broker(options);
    SimClient& client = broker.connect();
    client.open_channel(1);
    client.declare_queue(1, "q", false);
    client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    for (int round = 0; round < 8; ++round) {
        for (int i = 0; i < 5; ++i) client.publish(1, "", "q", Bytes(100'000, 'x'), false);
        if (round % 2)
            client.call<amqp::TxCommitOk>(1, amqp::TxCommit{});
        else
            client.call<amqp::TxRollbackOk>(1, amqp::TxRollback{});
    }
    EXPECT_EQ(broker.queue("q").messages_ready, 20u);
}

TEST(MemoryLimits, DeclaresFailAtTheLimitAndSucceedAfterADelete) {
    SimOptions options;
    options.core.pinned_bytes_max = kLimit;
    SimBroker broker(options);
    SimClient& client = broker.connect();
    client.open_channel(1);
    amqp::QueueDeclare declare;
    declare.arguments.add_string("note", Bytes(90'000, 'n'));
    std::vector<Received> got;
    int declared = 0;
    for (; declared < 20; ++declared) {
        declare.queue = fmt::format("q{}", declared);
        client.send(1, declare);
        got = client.take_all();
        ASSERT_EQ(got.size(), 1u);
        if (std::holds_alternative<amqp::ChannelClose>(got[0].method)) break;
    }
    EXPECT_EQ(declared, 3);
    const auto& closed = std::get<amqp::ChannelClose>(got[0].method);
    EXPECT_EQ(closed.reply_code, 406);
    EXPECT_NE(closed.reply_text.find("vm_memory_high_watermark"), Bytes::npos);
    client.send(1, amqp::ChannelCloseOk{});
    client.open_channel(1);
    client.declare_queue(1, "q1", false);  // The queue exists, so this needs no memory.
    amqp::QueueDelete remove;
    remove.queue = "q1";
    client.call<amqp::QueueDeleteOk>(1, remove);
    client.call<amqp::QueueDeclareOk>(1, declare);
}

TEST(MemoryLimits, GetsWithoutAcksFailAtTheLimit) {
    SimOptions options;
    options.core.unacked_bytes_max = kLimit / 2;
    SimBroker broker(options);
    SimClient& client = broker.connect();
    SimClient& other = broker.connect();
    client.open_channel(1);
    other.open_channel(1);
    client.declare_queue(1, "q", false);
    for (int i = 0; i < 40; ++i) client.publish(1, "", "q", Bytes(50'000, 'x'), false);
    amqp::BasicGet get;
    get.queue = "q";
    int got = 0;
    while (std::holds_alternative<amqp::BasicGetOk>((client.send(1, get), client.next()).method))
        ++got;
    EXPECT_EQ(got, 20);
    EXPECT_EQ(broker.queue("q").messages_ready, 40u) << "they went back with the channel";
    EXPECT_TRUE(other.get(1, "q", false));
}

}  // namespace
}  // namespace lvt::broker
