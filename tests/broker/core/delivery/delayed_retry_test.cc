// Requeued messages that wait before their next delivery (x-delayed-retry-*).
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

amqp::QueueDeclare retrying_queue(ByteView type, ByteView queue_type = "classic") {
    amqp::QueueDeclare method;
    method.queue = "q";
    method.durable = true;
    method.arguments.add_string("x-queue-type", queue_type)
        .add_string("x-delayed-retry-type", type)
        .add_int("x-delayed-retry-min", 1000)
        .add_int("x-delayed-retry-max", 2500);
    return method;
}

/// Gets the next message and requeues it. Returns false if there is none.
bool get_and_requeue(SimClient& client, bool rejects) {
    const auto got = client.get(1, "q", false);
    if (!got) return false;
    const std::uint64_t tag = std::get<amqp::BasicGetOk>(got->method).delivery_tag;
    if (rejects)
        client.send(1, amqp::BasicReject{tag, true});
    else
        client.nack(1, tag, false, true);
    (void)client.call<amqp::ChannelFlowOk>(1, amqp::ChannelFlow{true});
    return true;
}

SimClient& retrying_client(SimBroker& broker, const amqp::QueueDeclare& queue) {
    SimClient& client = broker.connect();
    client.open_channel(1);
    client.call<amqp::QueueDeclareOk>(1, queue);
    return client;
}

TEST(DelayedRetry, TheDelayGrowsWithTheDeliveryCountUpToTheMaximum) {
    for (const ByteView queue_type : {"classic", "quorum"}) {
        SimBroker broker;
        SimClient& client = retrying_client(broker, retrying_queue("all", queue_type));
        client.publish(1, "", "q", "m");
        for (const int delay_ms : {1000, 2000, 2500, 2500}) {
            ASSERT_TRUE(get_and_requeue(client, false)) << queue_type << delay_ms;
            broker.advance(Milliseconds(delay_ms - 10));
            EXPECT_FALSE(client.get(1, "q")) << queue_type << delay_ms;
            broker.advance(Milliseconds(10));
        }
    }
}

TEST(DelayedRetry, ARedeclareMustNotAskForAnotherDelay) {
    SimBroker broker;
    amqp::QueueDeclare again = retrying_queue("all");
    (void)retrying_client(broker, again);
    for (const amqp::Table& same :
         {amqp::Table(),
          amqp::Table().add_int("x-delayed-retry-min", 1000),
          amqp::Table().add_string("x-delayed-retry-backoff", "linear")}) {
        again.arguments = same;
        (void)retrying_client(broker, again);
    }
    for (const amqp::Table& other :
         {amqp::Table().add_string("x-delayed-retry-type", "disabled"),
          amqp::Table().add_int("x-delayed-retry-min", 2000),
          amqp::Table().add_int("x-delayed-retry-max", 9000),
          amqp::Table().add_string("x-delayed-retry-backoff", "exponential")}) {
        again.arguments = other;
        SimClient& client = broker.connect();
        client.open_channel(1);
        EXPECT_EQ(client.call<amqp::ChannelClose>(1, again).reply_code, 406);
    }
}

TEST(DelayedRetry, ARedeclareMustNotAskAStreamForTheDelayOfItsPolicy) {
    SimBroker broker;
    amqp::QueueDeclare stream{.queue = "q", .durable = true};
    stream.arguments.add_string("x-queue-type", "stream");
    SimClient& client = retrying_client(broker, stream);
    const amqp::Table keys =
        amqp::Table().add_string("max-age", "1h").add_int("delayed-retry-min", 1000);
    const PutPolicy policy{"/", "p", false, "", "all", 0, keys};
    ASSERT_EQ(broker.administer(ChangeDefinitions{{policy}, {}}).outcome, AdminOutcome::done);
    stream.arguments.add_int("x-delayed-retry-min", 1000);
    EXPECT_TRUE(client.call<amqp::ChannelClose>(1, stream).reply_text.contains("has no effect"));
}

TEST(DelayedRetry, OtherMessagesAreDeliveredMeanwhile) {
    SimBroker broker;
    SimClient& client = retrying_client(broker, retrying_queue("all"));
    client.call<amqp::BasicQosOk>(1, amqp::BasicQos{0, 1, false});
    client.publish(1, "", "q", "first");
    client.publish(1, "", "q", "second");
    client.consume(1, "q");
    EXPECT_EQ(client.take_bodies(), std::vector<Bytes>{"first"});
    client.nack(1, 1, false, true);
    EXPECT_EQ(client.take_bodies(), std::vector<Bytes>{"second"});
    client.ack(1, 2);
    EXPECT_TRUE(client.take_bodies().empty());
    broker.advance(Milliseconds(1000));
    EXPECT_EQ(client.take_bodies(), std::vector<Bytes>{"first"});
}

TEST(DelayedRetry, TheTypeChoosesBetweenRejectAndNack) {
    for (const ByteView type : {"disabled", "all", "failed", "returned"}) {
        for (const bool rejects : {false, true}) {
            SimBroker broker;
            SimClient& client = retrying_client(broker, retrying_queue(type));
            client.publish(1, "", "q", "m");
            ASSERT_TRUE(get_and_requeue(client, rejects));
            const bool waits = type == "all" || type == (rejects ? "failed" : "returned");
            EXPECT_EQ(client.get(1, "q").has_value(), !waits) << type << rejects;
        }
    }
}

TEST(DelayedRetry, TheDeliveryLimitComesFirst) {
    SimBroker broker;
    amqp::QueueDeclare queue = retrying_queue("all", "quorum");
    queue.arguments.add_int("x-delivery-limit", 0);
    SimClient& client = retrying_client(broker, queue);
    client.publish(1, "", "q", "m");
    ASSERT_TRUE(get_and_requeue(client, true));
    EXPECT_EQ(broker.queue("q").messages_ready + broker.queue("q").messages_unacknowledged, 0U);
}

TEST(DelayedRetry, TheDelaySurvivesACrash) {
    SimBroker broker;
    SimClient& before = retrying_client(broker, retrying_queue("all"));
    before.publish(1, "", "q", "m");
    ASSERT_TRUE(get_and_requeue(before, false));
    broker.advance(Milliseconds(500));
    broker.crash();
    SimClient& after = retrying_client(broker, retrying_queue("all"));
    EXPECT_FALSE(after.get(1, "q"));
    broker.advance(Milliseconds(510));
    EXPECT_TRUE(after.get(1, "q"));
}

TEST(DelayedRetry, APurgeAtTheStartWaitsUntilTheRetriesAreRead) {
    SimOptions options;
    SimBroker* restarted = nullptr;
    options.on_recovered = [&](const Core&, storage::Lsn) {
        AdminRequest purge = PurgeQueue{"/", "q"};
        if (restarted) restarted->core().administer(AdminId(1), purge, restarted->clock().now());
    };
    SimBroker broker(options);
    SimClient& before = retrying_client(broker, retrying_queue("all"));
    for (const char* const body : {"retried", "ready"}) before.publish(1, "", "q", body);
    ASSERT_TRUE(get_and_requeue(before, false));
    broker.advance(Milliseconds(500));
    restarted = &broker;
    broker.crash();
    SimClient& after = retrying_client(broker, retrying_queue("all"));
    broker.advance(Milliseconds(510));
    after.consume(1, "q");
    EXPECT_EQ(after.take_bodies(), std::vector<Bytes>{"retried"});
}

TEST(DelayedRetry, DeliveriesPauseWhileTooMuchWaits) {
    SimOptions options;
    options.core.unacked_bytes_max = 100'000;
    SimBroker broker(options);
    SimClient& client = retrying_client(broker, retrying_queue("all"));
    client.call<amqp::BasicQosOk>(1, amqp::BasicQos{0, 1, false});
    for (int i = 0; i < 200; ++i) client.publish(1, "", "q", Bytes(1000, 'm'));
    client.consume(1, "q");
    std::uint64_t tag = 0;
    while (!client.take_bodies().empty()) client.nack(1, ++tag, false, true);
    EXPECT_GT(tag, 16U);
    EXPECT_LT(tag, 60U);
    broker.advance(Milliseconds(1000));
    std::size_t acked = 0;
    for (; !client.take_bodies().empty(); ++acked) client.ack(1, ++tag);
    EXPECT_EQ(acked, 200U);
}

TEST(DelayedRetry, AFollowersRejectIsDelayedThroughAFailover) {
    SimClusterOptions options;
    options.nodes = 3;
    options.shards = true;
    options.core.replicate = Replicate::durable;
    SimCluster nodes(options);
    amqp::QueueDeclare queue = retrying_queue("failed");
    queue.arguments = amqp::Table()
                          .add_string("x-delayed-retry-type", "failed")
                          .add_int("x-delayed-retry-min", 30'000);
    nodes.client(0).call<amqp::QueueDeclareOk>(1, queue);
    std::size_t leader = 0;
    while (!nodes.node(leader).core().topology().find_vhost("/")->find_queue("q")->here) ++leader;
    SimClient& client = nodes.client((leader + 1) % 3);
    client.publish(1, "", "q", "m");
    nodes.advance(Milliseconds(100));
    ASSERT_TRUE(get_and_requeue(client, true));
    nodes.advance(Milliseconds(500));
    nodes.crash(leader);
    nodes.advance(Milliseconds(10'000));
    EXPECT_FALSE(client.get(1, "q"));
    nodes.advance(Milliseconds(21'000));
    EXPECT_TRUE(client.get(1, "q"));
}

}  // namespace
}  // namespace lvt::broker
