// The queues that links and MQTT sessions make for themselves keep their messages, within a limit.
#include "tests/broker/core/support/sim_broker.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

TEST(OwnQueues, ShareAQuarterOfTheDiskAndOnlyTheyRejectBeyondIt) {
    SimOptions options;
    options.core.disk_bytes = 400'000;
    SimBroker broker(options);
    SimClient& c = broker.connect();
    c.open_channel(1);
    c.call<amqp::ConfirmSelectOk>(1, amqp::ConfirmSelect{});
    const amqp::Table of_link = amqp::Table().add_string("x-internal-purpose", "federation");
    c.call<amqp::QueueDeclareOk>(
        1, amqp::QueueDeclare{.queue = "link", .durable = true, .arguments = of_link});
    for (const char* const name : {"mqtt-subscription-aqos1", "plain"})
        c.call<amqp::QueueDeclareOk>(1, amqp::QueueDeclare{.queue = name, .durable = true});
    const auto accepts = [&](ByteView queue) {
        broker.core().renew_disk_credit(UINT64_MAX);
        c.publish(1, "", queue, Bytes(60'000, 'x'));
        broker.run();
        return std::holds_alternative<amqp::BasicAck>(c.take_all().at(0).method);
    };
    EXPECT_TRUE(accepts("plain") && accepts("link") && accepts("mqtt-subscription-aqos1"));
    EXPECT_FALSE(accepts("link"));
    EXPECT_FALSE(accepts("mqtt-subscription-aqos1"));
    EXPECT_TRUE(accepts("plain"));
    c.call<amqp::QueuePurgeOk>(1, amqp::QueuePurge{.queue = "link"});
    EXPECT_TRUE(accepts("mqtt-subscription-aqos1"));
}

}  // namespace
}  // namespace lvt::broker
