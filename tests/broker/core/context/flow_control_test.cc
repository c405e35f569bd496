#include "broker/core/context/flow_control.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "tests/broker/core/support/queue_components.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class FlowControlTest : public testing::Test, public SessionListener, public PeerListener {
protected:
    FlowControlTest() {
        components.consume(queue, 100);
        for (int count = 0; count < 1000; ++count) components.publish(queue, "x");
        components.turn();
    }
    void perform(LaneIndex, LaneCommand&) override {}
    void on_channel_ended(ChannelState&) override {}
    void on_client_gone(SessionState&) override {}
    void on_yield(SessionState& session, bool waits) override {
        flow_control.set(session, ThrottleReason::turn, waits);
    }
    Result<void> take(RemoteNode&, PeerItem&) override { return {}; }
    void on_batch_handled(RemoteNode&) override {}
    void on_stream_ended(RemoteNode&) override {}
    bool is_paused() {
        flow_control.end_turn();
        for (const LaneEffect& effect : std::exchange(components.core.effects(0), {}))
            paused = std::get<Throttle>(effect).on;
        return paused;
    }
    bool flood() {
        flow_control.on_flood(publisher, queue);
        return is_paused();
    }

    QueueComponents components;
    Queue& queue = components.declare("q");
    Sessions sessions{components.core, 1, *this};
    SessionState& publisher = sessions.add(0, {1, 1});
    Peers peers{components.core, *this};
    FlowControl flow_control{components.core, sessions, peers};
    bool paused = false;
};

TEST_F(FlowControlTest, APublisherWaitsUntilConsumersHaveCaughtUp) {
    EXPECT_TRUE(flood());
    components.settlement.settle(components.channel, {{}, {}, 1, Outcome::ack, 0, 100});
    components.turn();
    EXPECT_TRUE(is_paused());
    components.consume(queue, 600);
    components.turn();
    EXPECT_FALSE(is_paused());
    EXPECT_TRUE(flow_control.pacing_works());
}

TEST_F(FlowControlTest, SlowConsumersCostAPublisherLittle) {
    int paused_ms = 0;
    for (int passed = 0; passed < 10'000; ++passed) {
        paused_ms += flood() ? 1 : 0;
        components.pass(Milliseconds(1));
    }
    EXPECT_GT(paused_ms, 0);
    EXPECT_LE(paused_ms, 150);
}

TEST_F(FlowControlTest, AConnectionThatConsumesIsRead) {
    sessions.add_channel(publisher, ChannelId(1)).consumers.resize(2);
    EXPECT_FALSE(flood());
}

TEST_F(FlowControlTest, TheEndOfAPauseEndsNoAlarm) {
    EXPECT_TRUE(flood());
    flow_control.set(publisher, ThrottleReason::alarm, true);
    components.pass(Milliseconds(100));
    EXPECT_TRUE(is_paused());
    EXPECT_FALSE(flow_control.next_deadline());
}

TEST_F(FlowControlTest, OnlyTheFirstReasonAndTheLastEndReachTheLane) {
    flow_control.set(publisher, ThrottleReason::alarm, true);
    flow_control.set(publisher, ThrottleReason::alarm, true);
    flow_control.set(publisher, ThrottleReason::backlog, true);
    flow_control.set(publisher, ThrottleReason::alarm, false);
    flow_control.set(publisher, ThrottleReason::turn, false);
    EXPECT_EQ(components.core.effects(0).size(), 1U);
    EXPECT_TRUE(is_paused());
    flow_control.set(publisher, ThrottleReason::backlog, false);
    EXPECT_FALSE(is_paused());
}

TEST_F(FlowControlTest, AResumedCommandDoesNotEndAPause) {
    EXPECT_TRUE(flood());
    sessions.park(sessions.add_channel(publisher, ChannelId(1)), Settle{}, ParkReason::turn);
    sessions.resume_yielded();
    EXPECT_TRUE(is_paused());
    components.pass(Milliseconds(100));
    EXPECT_FALSE(is_paused());
}

}  // namespace
}  // namespace lvt::broker
