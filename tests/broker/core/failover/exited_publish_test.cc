// Tests which publishes of a client that has gone wait for the pending changes of their routes.
#include "tests/broker/core/failover/script_fixture.h"

namespace lvt::broker {
namespace {

class ExitedPublishTest : public ScriptTest {
protected:
    /// The client leaves while its close waits for the script's first change.
    void give_up_close() {
        client.send(0, amqp::ConnectionClose{});
        pass(100);
        nodes.unstall_all();
        pass(100);
        client.drop();
        pass(100);
    }
    /// Publishes the header's name as the body.
    void publish_with_copy(ByteView exchange, ByteView key, ByteView header, ByteView copy_key) {
        Bytes keys;
        amqp::append_value(keys, {'S', copy_key});
        amqp::PropertiesBuilder properties;
        properties.set_headers(amqp::Table().add_value(ShortView::asserted(header), {'A', keys}));
        client.publish_with(1, exchange, key, properties.build(), header);
    }
};

INSTANTIATE_TEST_SUITE_P(Modes, ExitedPublishTest, remote_modes(), name_of_mode);

TEST_P(ExitedPublishTest, APublishWaitsOnlyIfItWouldReachNoQueue) {
    const auto binding = [](const Bytes& queue, const Bytes& key, bool no_wait) {
        return amqp::QueueBind{
            .queue = queue, .exchange = "amq.topic", .routing_key = key, .no_wait = no_wait};
    };
    client.call<amqp::QueueBindOk>(1, binding("0", "old.*", false));
    begin_script();
    client.send(1, binding("1", "new.*", true));
    client.publish(1, "amq.topic", "old.job", "first");
    client.publish(1, "amq.topic", "new.job", "second");
    exit_behind_change();
    EXPECT_EQ(entry(1, "0").here->order.ready(), 1U);
    end_script();
    EXPECT_EQ(rest("1"), std::vector<Bytes>{"second"});
}

TEST_P(ExitedPublishTest, APublishThatReachesAQueueDoesNotWaitForAnotherBinding) {
    bind(client, "0", "amq.fanout");
    begin_script();
    client.send(1, amqp::QueueBind{.queue = "1", .exchange = "amq.fanout", .no_wait = true});
    client.publish(1, "amq.fanout", "", "at once");
    exit_behind_change();
    EXPECT_EQ(entry(1, "0").here->order.ready(), 1U);
    end_script();
}

TEST_P(ExitedPublishTest, APublishThatNoNewBindingWouldRouteDelaysNothing) {
    begin_script();
    client.send(1, binding_of("1", "amq.topic", "new.*"));
    client.publish(1, "amq.topic", "other.key", "unroutable");
    client.publish(1, "amq.direct", "new.key", "unroutable");
    client.publish(1, "", "0", "at once");
    exit_behind_change();
    EXPECT_EQ(entry(1, "0").here->order.ready(), 1U);
    end_script();
}

TEST_P(ExitedPublishTest, AnUnroutableEventDoesNotCostAWorkerItsAck) {
    ASSERT_TRUE(client.get(1, "jobs", false));
    begin_script();
    client.send(1, binding_of("1", "amq.topic", "new.*"));
    client.publish(1, "amq.topic", "audit", "unroutable");
    client.send(1, amqp::BasicAck{.delivery_tag = 1});
    exit_behind_change();
    end_script();
    EXPECT_TRUE(rest("jobs").empty());
}

TEST_P(ExitedPublishTest, APublishWaitsForANewBindingOfALaterExchangeOnItsRoute) {
    const amqp::ExchangeDeclare declaration{
        .exchange = "first",
        .type = "direct",
        .arguments = amqp::Table().add_string("alternate-exchange", "amq.fanout")};
    client.call<amqp::ExchangeDeclareOk>(1, declaration);
    begin_script();
    client.send(1, binding_of("1", "amq.topic", "new.*"));
    client.send(
        1, amqp::ExchangeBind{.destination = "amq.topic", .source = "amq.fanout", .no_wait = true});
    client.publish(1, "first", "other.key", "unroutable");
    client.publish(1, "", "0", "at once");
    client.publish(1, "first", "new.key", "job");
    exit_behind_change();
    EXPECT_EQ(entry(1, "0").here->order.ready(), 1U);
    end_script();
    EXPECT_EQ(rest("1"), std::vector<Bytes>{"job"});
}

TEST_P(ExitedPublishTest, APublishWaitsForTheUnbindThatSendsItToAnAlternateExchange) {
    const amqp::ExchangeDeclare declaration{
        .exchange = "first",
        .type = "fanout",
        .arguments = amqp::Table().add_string("alternate-exchange", "amq.fanout")};
    client.call<amqp::ExchangeDeclareOk>(1, declaration);
    client.call<amqp::ExchangeBindOk>(
        1, amqp::ExchangeBind{.destination = "amq.direct", .source = "first"});
    bind(client, "0", "amq.fanout");
    begin_script();
    client.send(
        1, amqp::ExchangeUnbind{.destination = "amq.direct", .source = "first", .no_wait = true});
    client.publish(1, "first", "key", "job");
    exit_behind_change();
    end_script();
    EXPECT_EQ(rest("0"), std::vector<Bytes>{"job"});
}

TEST_P(ExitedPublishTest, TheKeysOfCopiesCountLikeTheRoutingKey) {
    client.send(1, binding_of("0", "amq.direct", "old"));
    pass(100);
    begin_script();
    client.send(1, binding_of("1", "amq.direct", "new"));
    publish_with_copy("amq.direct", "new", "CC", "old");
    publish_with_copy("amq.direct", "nobody", "BCC", "new");
    exit_behind_change();
    EXPECT_EQ(entry(1, "0").here->order.ready(), 1U);
    end_script();
    EXPECT_EQ(rest("1"), std::vector<Bytes>{"BCC"});
}

TEST_P(ExitedPublishTest, ACopyForTheDefaultExchangeWaitsForItsQueue) {
    begin_script();
    client.send(1, declaration_of("new"));
    publish_with_copy("", "nobody", "CC", "new");
    exit_behind_change();
    end_script();
    EXPECT_EQ(rest("new"), std::vector<Bytes>{"CC"});
}

TEST_P(ExitedPublishTest, TheRestOfAGivenUpCloseRunsAtOnce) {
    begin_script();
    for (const Bytes& key : names) {
        client.send(1, binding_of("1", "amq.direct", key));
        client.publish(1, "", "0", key);
    }
    give_up_close();
    // The node applies the awaited change, and none of the later ones.
    nodes.hold_metadata(1, false);
    for (int step = 0; step < 10'000 && entry(1, "0").here->order.ready() == 0; ++step)
        nodes.run(1);
    nodes.hold_metadata(1, true);
    pass(100);
    EXPECT_EQ(entry(1, "0").here->order.ready(), names.size());
    end_script();
}

TEST_P(ExitedPublishTest, AGivenUpCloseReplacesTheRouteOfDeadLettersBeforeItPublishes) {
    const amqp::QueueDeclare declaration{
        .queue = "full",
        .arguments = amqp::Table()
                         .add_long("x-max-length", 0)
                         .add_string("x-dead-letter-exchange", "amq.fanout")};
    client.call<amqp::QueueDeclareOk>(1, declaration);
    const amqp::ExchangeBind old{.destination = "amq.direct", .source = "amq.fanout"};
    client.call<amqp::ExchangeBindOk>(1, old);
    begin_script();
    client.send(
        1,
        amqp::ExchangeUnbind{
            .destination = old.destination, .source = old.source, .no_wait = true});
    client.send(1, binding_of("0", "amq.fanout", ""));
    // This removal has run before the publish, so it is no reason to hurry that.
    client.send(1, amqp::QueueDelete{.queue = "1", .no_wait = true});
    client.publish(1, "", "full", "job");
    give_up_close();
    end_script();
    EXPECT_EQ(rest("0"), std::vector<Bytes>{"job"});
}

TEST_P(ExitedPublishTest, AJobStaysIfTheResultOfAGivenUpCloseMissesOneOfItsQueues) {
    bind(client, "0", "amq.fanout");
    ASSERT_TRUE(client.get(1, "jobs", false));
    begin_script();
    client.send(1, declaration_of("results"));
    client.send(1, binding_of("results", "amq.fanout", ""));
    client.publish(1, "amq.fanout", "", "result");
    client.send(1, amqp::BasicAck{.delivery_tag = 1});
    give_up_close();
    end_script();
    EXPECT_EQ(rest("jobs"), std::vector<Bytes>{"old"});
}

TEST_P(ExitedPublishTest, AGivenUpCloseDoesNotPublishBetweenAnUnbindAndItsReplacement) {
    bind(client, "0", "amq.fanout");
    client.send(1, binding_of("1", "amq.topic", "#"));
    client.call<amqp::ExchangeBindOk>(
        1,
        amqp::ExchangeBind{.destination = "amq.fanout", .source = "amq.topic", .routing_key = "a"});
    begin_script();
    client.send(
        1,
        amqp::ExchangeUnbind{
            .destination = "amq.fanout",
            .source = "amq.topic",
            .routing_key = "a",
            .no_wait = true});
    client.send(
        1,
        amqp::ExchangeBind{
            .destination = "amq.fanout",
            .source = "amq.topic",
            .routing_key = "*",
            .no_wait = true});
    client.publish(1, "amq.topic", "a", "job");
    give_up_close();
    end_script();
    EXPECT_EQ(rest("0"), std::vector<Bytes>{"job"});
}

}  // namespace
}  // namespace lvt::broker
