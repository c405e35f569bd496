// How a client finds its broker, and what it restores after an interruption.
#include "broker/client/topology.h"
#include "tests/broker/client/site.h"

#include <gtest/gtest.h>

namespace leveret::test {
namespace {

using namespace std::chrono_literals;
namespace amqp = lvt::amqp;

TEST(BackgroundConnection, StartsWithoutABrokerAndTellsOfEachChange) {
    TestBroker mq = TestBroker::start({}).value();
    mq.stop();
    Collector<bool> changes;
    Collector<Result<void>> results;
    Client client = Client::connect(
                        mq.amqp_uri(),
                        {.timeout = kPatience,
                         .connect_in_background = true,
                         .on_connected = [&] { changes.add(true); },
                         .on_disconnected = [&](const Error&) { changes.add(false); }})
                        .value();
    client.publish({.mandatory = false}, results.sink());
    mq.start();
    EXPECT_TRUE(changes.take());
    EXPECT_TRUE(results.take());
    mq.stop();
    EXPECT_FALSE(changes.take());
    client.publish({}, results.sink());
    EXPECT_FALSE(client.close(10ms));
    EXPECT_EQ(code_of(results.take()), ErrorCode::closed);
}

/// After the restore, the stream is shorter than the consumer's position, as long, or longer.
TEST(RestoredStream, GivesItsConsumerTheMessagesThatReuseOffsets) {
    if (!kMayUseDisk) GTEST_SKIP() << "a backup needs a disk";
    for (const int added : {1, 3, 5}) {
        Site site(Place::network);
        Client client = site.connect();
        client.declare_queue("log", {.type = "stream"}).value();
        client.publish({"", "log", "saved"}).value();
        site.back_up();
        for (int i = 0; i < 3; ++i) client.publish({"", "log", "undone"}).value();
        Collector<Delivery> inbox;
        const Consumer consumer = client.consume("log", {.offset = "first"}, inbox.sink()).value();
        for (int i = 0; i < 4; ++i) inbox.take().ack();
        site.disturb([added](Client& writer) {
            for (int i = 0; i < added; ++i) writer.publish({"", "log", "new"}).value();
        });
        Delivery next = inbox.take();
        for (; next.body() == "saved"; next = inbox.take()) next.ack();
        EXPECT_EQ(next.body(), "new");
        EXPECT_EQ(next.offset(), 1u) << added;
    }
}

TEST(StreamWithoutAnOffset, RepeatsAFailureAndSkipsNothing) {
    for (const bool has_read : {false, true}) {
        TestBroker mq = TestBroker::start({}).value();
        Client owner = mq.connect({.timeout = kPatience}).value();
        owner.declare_queue("log", {.type = "stream"}).value();
        Collector<Error> losses;
        Collector<Delivery> inbox;
        Client reader =
            Client::connect(
                mq.amqp_uri(),
                {.name = "reader", .timeout = kPatience, .on_disconnected = losses.sink()})
                .value();
        const Consumer consumer = reader.consume("log", {.retry_delay = 0ms}, inbox.sink()).value();
        if (has_read) {
            owner.publish({"", "log", "before"}).value();
            EXPECT_EQ(inbox.take().attempts(), 1u);
            Delivery again = inbox.take();
            EXPECT_EQ(again.attempts(), 2u);
            again.ack();
            reader.queue_info("log").value();
        }
        const std::uint64_t refusal = mq.fault({.action = Fault::refuse});
        mq.fault({.connection = "reader", .times = 1, .action = Fault::cut});
        losses.take();
        owner.publish({"", "log", "meanwhile"}).value();
        mq.release(refusal);
        EXPECT_EQ(inbox.take().body(), "meanwhile");
    }
}

TEST(QueueWithAStreamsHeader, IsNotTakenForAStream) {
    Site site(Place::in_process_with_lanes);
    Collector<Delivery> inbox;
    Client owner = site.connect();
    owner.declare_queue("copies").value();
    for (const char* const body : {"a", "b"})
        owner.publish({"", "copies", body, {.headers = {{"x-stream-offset", 7}}}}).value();
    Client reader = site.connect();
    const Consumer consumer = reader.consume("copies", {}, inbox.sink()).value();
    const Delivery first = inbox.take();
    EXPECT_EQ(first.body(), "a");
    EXPECT_FALSE(first.offset());
    EXPECT_EQ(inbox.take().body(), "b");
}

TEST(TransientQueue, IsDeclaredAgainWhenItsNodeDies) {
    TestBroker mq = TestBroker::start({.like = "leveret", .nodes = 3}).value();
    const QueueOptions transient{.durable = false};
    Client::connect(mq.node(1).amqp_uri()).value().declare_queue("events", transient).value();
    Collector<Error> errors;
    Collector<Delivery> inbox;
    Client client = mq.connect({.timeout = kPatience, .on_error = errors.sink()}).value();
    client.declare_queue("events", transient).value();
    const Consumer consumer = client.consume("events", {}, inbox.sink()).value();
    mq.node(1).crash();
    EXPECT_NE(errors.take().message.find("is interrupted"), std::string::npos);
    while (!client.publish({"", "events", "heard"})) continue;
    EXPECT_EQ(inbox.take().body(), "heard");
}

TEST(Topology, RestoresAnAutoDeleteExchangeBeforeTheBindingOfALostQueue) {
    lvt::api::Topology topology;
    topology.record(amqp::ExchangeDeclare{.exchange = "brief", .auto_delete = true}, 0ms);
    topology.record(amqp::ExchangeDeclare{.exchange = "lasting"}, 0ms);
    topology.record(amqp::QueueDeclare{.queue = "q"}, 0ms);
    topology.record(amqp::QueueBind{0, "q", "brief"}, 0ms);
    topology.record(amqp::QueueBind{0, "q", "lasting"}, 0ms);
    const std::vector<amqp::Method> methods = topology.methods_of("q");
    ASSERT_EQ(methods.size(), 4u);
    EXPECT_EQ(std::get<amqp::ExchangeDeclare>(methods[1]).exchange, "brief");
}

TEST(Topology, ForgetsAnAutoDeleteExchangeWithItsLastBinding) {
    lvt::api::Topology topology;
    topology.record(amqp::ExchangeDeclare{.exchange = "outer", .auto_delete = true}, 0ms);
    topology.record(amqp::ExchangeDeclare{.exchange = "inner", .auto_delete = true}, 0ms);
    topology.record(amqp::ExchangeBind{0, "inner", "outer"}, 0ms);
    topology.record(amqp::QueueBind{0, "a", "inner"}, 0ms);
    topology.record(amqp::QueueBind{0, "b", "inner"}, 0ms);
    topology.record(amqp::QueueUnbind{0, "a", "inner"}, 0ms);
    EXPECT_EQ(topology.entries().size(), 4u);
    topology.record(amqp::QueueDelete{0, "b"}, 0ms);
    EXPECT_TRUE(topology.entries().empty());
}

TEST(Topology, RemembersAllThatWentWithAQueue) {
    lvt::api::Topology topology;
    topology.record(amqp::ExchangeDeclare{.exchange = "events", .auto_delete = true}, 0ms);
    topology.record(amqp::QueueDeclare{.queue = "a"}, 0ms);
    topology.record(amqp::QueueBind{0, "a", "events"}, 0ms);
    const lvt::api::Topology::Entries forgotten = topology.forget_queue("a");
    EXPECT_TRUE(topology.entries().empty());
    topology.remember(forgotten, 0ms);
    EXPECT_EQ(topology.entries().size(), 3u);
}

TEST(Topology, ForgetsAQueueThatHasExpired) {
    lvt::api::Topology topology;
    amqp::QueueDeclare declare{.queue = "reply"};
    declare.arguments.add_long("x-expires", 100);
    topology.record(declare, 0ms);
    topology.add_consumer("reply");
    topology.forget_expired(500ms);
    topology.remove_consumer("reply", 500ms);
    topology.forget_expired(599ms);
    EXPECT_EQ(topology.entries().size(), 1u);
    topology.forget_expired(600ms);
    EXPECT_TRUE(topology.entries().empty());
}

}  // namespace
}  // namespace leveret::test
