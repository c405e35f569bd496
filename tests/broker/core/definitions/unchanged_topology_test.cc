// A method that finds its change already made waits for the same commit as the one that made it.
#include "tests/broker/core/support/sim_broker.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

struct UnchangedCase {
    const char* name;
    /// The first client's method makes the change, and the second client's finds it made.
    amqp::Method first;
    amqp::Method second;
};

amqp::QueueDeclare queue_declaration(bool passive = false) {
    amqp::QueueDeclare method;
    method.queue = "q";
    method.durable = true;
    method.passive = passive;
    return method;
}
amqp::ExchangeDeclare exchange_declaration(bool passive = false) {
    amqp::ExchangeDeclare method;
    method.exchange = "x";
    method.type = "fanout";
    method.durable = true;
    method.passive = passive;
    return method;
}

class UnchangedTopology : public testing::TestWithParam<UnchangedCase> {
protected:
    SimClient& client() {
        SimClient& client = broker.connect();
        client.open_channel(1);
        return client;
    }

    SimBroker broker;
};

const amqp::Method kBind = amqp::QueueBind{0, "old", "amq.fanout", "", false, {}};
const amqp::Method kBindExchange = amqp::ExchangeBind{0, "old", "amq.fanout", "", false, {}};
const amqp::Method kUnbind = amqp::QueueUnbind{0, "bound", "amq.fanout", "", {}};
const amqp::Method kUnbindExchange = amqp::ExchangeUnbind{0, "bound", "amq.fanout", "", false, {}};
const amqp::Method kDelete = amqp::QueueDelete{0, "old", false, false, false};
const amqp::Method kDeleteExchange = amqp::ExchangeDelete{0, "old", false, false};

INSTANTIATE_TEST_SUITE_P(
    Methods, UnchangedTopology,
    testing::Values(
        UnchangedCase{"DeclareQueue", queue_declaration(), queue_declaration()},
        UnchangedCase{"DeclareQueuePassively", queue_declaration(), queue_declaration(true)},
        UnchangedCase{"DeclareExchange", exchange_declaration(), exchange_declaration()},
        UnchangedCase{
            "DeclareExchangePassively", exchange_declaration(), exchange_declaration(true)},
        UnchangedCase{"DeleteQueue", kDelete, kDelete},
        UnchangedCase{"DeleteExchange", kDeleteExchange, kDeleteExchange},
        UnchangedCase{"BindQueue", kBind, kBind}, UnchangedCase{"UnbindQueue", kUnbind, kUnbind},
        UnchangedCase{"BindExchange", kBindExchange, kBindExchange},
        UnchangedCase{"UnbindExchange", kUnbindExchange, kUnbindExchange}),
    [](const auto& info) { return info.param.name; });

TEST_P(UnchangedTopology, IsAnsweredWhenItIsDurable) {
    SimClient& first = client();
    SimClient& second = client();
    for (const char* const name : {"old", "bound"}) {
        first.declare_queue(1, name);
        amqp::ExchangeDeclare declare = exchange_declaration();
        declare.exchange = name;
        first.call<amqp::ExchangeDeclareOk>(1, declare);
    }
    first.call<amqp::QueueBindOk>(1, amqp::QueueBind{0, "bound", "amq.fanout", "", false, {}});
    first.call<amqp::ExchangeBindOk>(
        1, amqp::ExchangeBind{0, "bound", "amq.fanout", "", false, {}});
    broker.set_auto_sync(false);
    first.send(1, GetParam().first);
    broker.run();
    second.send(1, GetParam().second);
    EXPECT_TRUE(first.take_all().empty());
    EXPECT_TRUE(second.take_all().empty());
    broker.sync();
    EXPECT_EQ(first.take_all().size(), 1u);
    const std::vector<Received> answers = second.take_all();
    ASSERT_EQ(answers.size(), 1u);
    EXPECT_FALSE(std::holds_alternative<amqp::ChannelClose>(answers.front().method));
}

TEST_P(UnchangedTopology, IsAnsweredAtOnceWhereItIsDurableAlready) {
    SimClient& first = client();
    for (const char* const name : {"old", "bound"}) {
        first.declare_queue(1, name);
        amqp::ExchangeDeclare declare = exchange_declaration();
        declare.exchange = name;
        first.call<amqp::ExchangeDeclareOk>(1, declare);
    }
    first.send(1, GetParam().first);
    EXPECT_EQ(first.take_all().size(), 1u);
    broker.set_auto_sync(false);
    first.send(1, GetParam().second);
    EXPECT_EQ(first.take_all().size(), 1u);
}

}  // namespace
}  // namespace lvt::broker
