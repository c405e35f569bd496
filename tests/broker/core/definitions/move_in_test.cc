// Tests the messages that `leveret ctl drain` publishes through the control socket.
#include "protocol/amqp/properties.h"
#include "tests/broker/core/support/sim_broker.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class DrainImportTest : public testing::Test {
protected:
    void declare(ByteView queue, std::int32_t max_length = 0) {
        amqp::QueueDeclare declare;
        declare.queue = queue;
        declare.durable = true;
        if (max_length > 0) declare.arguments.add_int("x-max-length", max_length);
        client.call<amqp::QueueDeclareOk>(1, declare);
    }

    SimClient& mover(ByteView queue) {
        SimClient& c = broker.connect_owner();
        c.open_channel(1);
        c.call<amqp::ConfirmSelectOk>(1, amqp::ConfirmSelect{});
        amqp::QueueDeclare declare;
        declare.queue = queue;
        declare.passive = true;
        c.call<amqp::QueueDeclareOk>(1, declare);
        return c;
    }

    static SimClient& opened(SimClient& client) {
        client.open_channel(1);
        return client;
    }

    SimBroker broker;
    SimClient& client = opened(broker.connect());
};

TEST_F(DrainImportTest, PutsAMessageAsItIsIntoTheQueueThatWasDeclared) {
    declare("tasks");
    declare("copies");
    SimClient& c = mover("tasks");
    amqp::Table headers;
    Bytes keys;
    amqp::append_value(keys, {'S', "copies"});
    headers.add_value("CC", {'A', keys});
    const Bytes properties = amqp::PropertiesBuilder()
                                 .set_headers(headers)
                                 .set_delivery_mode(2)
                                 .set_text(amqp::property::kUserId, "somebody")
                                 .build();
    c.publish_with(1, "no-such-exchange", "copies", properties, "body");
    EXPECT_EQ(c.expect<amqp::BasicAck>().delivery_tag, 1u);

    EXPECT_FALSE(client.get(1, "copies"));
    const auto got = client.get(1, "tasks");
    ASSERT_TRUE(got);
    const auto& how = std::get<amqp::BasicGetOk>(got->method);
    EXPECT_EQ(how.exchange, "no-such-exchange");
    EXPECT_EQ(how.routing_key, "copies");
    EXPECT_FALSE(how.redelivered);
    EXPECT_EQ(got->properties, properties);
    EXPECT_EQ(got->body, "body");
}

TEST_F(DrainImportTest, AFullQueueDropsNothingAndRefusesAllThatFollows) {
    declare("tasks", 2);
    SimClient& c = mover("tasks");
    for (const char* const body : {"1", "2", "3"}) c.publish(1, "", "tasks", body);
    std::vector<std::uint64_t> refused;
    for (const Received& one : c.take_all()) {
        if (const auto* const nack = std::get_if<amqp::BasicNack>(&one.method))
            refused.push_back(nack->delivery_tag);
    }
    EXPECT_EQ(refused, std::vector<std::uint64_t>{3});
    EXPECT_EQ(client.get(1, "tasks")->body, "1");
    // The queue has space again, but the third message must not be overtaken.
    c.publish(1, "", "tasks", "4");
    EXPECT_EQ(c.expect<amqp::BasicNack>().delivery_tag, 4u);
    EXPECT_EQ(client.get(1, "tasks")->body, "2");
    EXPECT_FALSE(client.get(1, "tasks"));
}

TEST_F(DrainImportTest, FailsTheChannelWhenTheQueueIsGone) {
    declare("tasks");
    SimClient& c = mover("tasks");
    amqp::QueueDelete remove;
    remove.queue = "tasks";
    client.call<amqp::QueueDeleteOk>(1, remove);
    c.publish(1, "", "tasks", "lost?");
    EXPECT_EQ(c.expect<amqp::ChannelClose>().reply_code, 404);
}

}  // namespace
}  // namespace lvt::broker
