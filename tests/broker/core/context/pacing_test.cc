#include "broker/core/context/pacing.h"

#include "tests/broker/core/support/queue_components.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class PacingTest : public testing::Test, public SessionListener {
protected:
    PacingTest() {
        rooms.consume(queue, 100);
        for (int count = 0; count < 1000; ++count) rooms.publish(queue, "x");
        rooms.turn();
    }
    void perform(LaneIndex, LaneCommand&) override {}
    void on_channel_ended(ChannelState&) override {}
    bool is_paused() {
        pacing.end_turn();
        for (const LaneEffect& effect : std::exchange(rooms.core.effects(0), {}))
            paused = std::get<Throttle>(effect).on;
        return paused;
    }
    bool flood() {
        pacing.on_flood(publisher, queue);
        return is_paused();
    }

    QueueRooms rooms;
    Queue& queue = rooms.declare("q");
    Sessions sessions{rooms.core, 1, *this};
    SessionState& publisher = sessions.add(0, {1, 1});
    Pacing pacing{rooms.core, sessions};
    bool paused = false;
};

TEST_F(PacingTest, APublisherWaitsUntilConsumersHaveCaughtUp) {
    EXPECT_TRUE(flood());
    rooms.settlement.settle(rooms.channel, {{}, {}, 1, Outcome::ack, 0, 100});
    rooms.turn();
    EXPECT_TRUE(is_paused());
    rooms.consume(queue, 600);
    rooms.turn();
    EXPECT_FALSE(is_paused());
    EXPECT_TRUE(pacing.works());
}

TEST_F(PacingTest, AnotherNodeHasItsAnswerWhenConsumersHaveCaughtUp) {
    RemoteNode node;
    node.up = true;
    pacing.on_flood(node, queue);
    tell_published(node, 9);
    tell_published(node, 7);
    pacing.end_turn();
    EXPECT_TRUE(node.out.empty());
    rooms.consume(queue, 700);
    rooms.turn();
    pacing.end_turn();
    PeerBatchReader told(node.out, rooms.core.pool);
    ASSERT_TRUE(told.number().has_value());
    PeerItem item;
    ASSERT_TRUE(told.next(item).value());
    EXPECT_EQ(std::get<PeerPublished>(item).up_to, 9u);
    EXPECT_FALSE(told.next(item).value());
}

TEST_F(PacingTest, AnotherNodeWaitsNoLongerThanThePause) {
    RemoteNode node;
    node.up = true;
    pacing.on_flood(node, queue);
    tell_published(node, 1);
    rooms.pass(rooms.core.options.pacing_pause);
    pacing.end_turn();
    EXPECT_FALSE(node.paced);
    EXPECT_FALSE(node.out.empty());
}

TEST_F(PacingTest, SlowConsumersCostAPublisherLittle) {
    int paused_ms = 0;
    for (int passed = 0; passed < 10'000; ++passed) {
        paused_ms += flood() ? 1 : 0;
        rooms.pass(Milliseconds(1));
    }
    EXPECT_GT(paused_ms, 0);
    EXPECT_LE(paused_ms, 150);
}

TEST_F(PacingTest, AConnectionThatConsumesIsRead) {
    sessions.add_channel(publisher, ChannelId(1)).consumers.resize(2);
    EXPECT_FALSE(flood());
}

TEST_F(PacingTest, TheEndOfAPauseEndsNoAlarm) {
    EXPECT_TRUE(flood());
    publisher.blocked = true;
    rooms.pass(Milliseconds(100));
    EXPECT_TRUE(is_paused());
    EXPECT_FALSE(pacing.next_deadline());
}

}  // namespace
}  // namespace lvt::broker
