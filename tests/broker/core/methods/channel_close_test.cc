// Tests the reuse of channel numbers.
#include "tests/broker/core/support/sim_broker.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class ChannelClose : public testing::TestWithParam<std::size_t> {
protected:
    static SimOptions options() {
        SimOptions options;
        options.lanes = GetParam();
        return options;
    }

    SimBroker broker{options()};
};

INSTANTIATE_TEST_SUITE_P(Lanes, ChannelClose, testing::Values(0, 3));

TEST_P(ChannelClose, TheNextChannelDoesNotWaitForTheAcksOfOneThatFailed) {
    SimClient& c = broker.connect();
    c.open_channel(1);
    c.declare_queue(1, "q");
    for (const char* const body : {"a", "b", "c"}) c.publish(1, "", "q", body);
    c.consume(1, "q");
    EXPECT_EQ(c.take_bodies(), (std::vector<Bytes>{"a", "b", "c"}));
    broker.advance(Milliseconds{100});
    broker.set_auto_sync(false);
    c.ack(1, 1);
    c.ack(1, 1);
    c.expect<amqp::ChannelClose>();
    c.send(1, amqp::ChannelCloseOk{});
    c.open_channel(1);
    c.consume(1, "q");
    EXPECT_EQ(c.take_bodies(), (std::vector<Bytes>{"b", "c"}));
    broker.set_auto_sync(true);
    c.publish(1, "", "q", "d");
    EXPECT_EQ(c.take_bodies(), (std::vector<Bytes>{"d"}));
}

}  // namespace
}  // namespace lvt::broker
