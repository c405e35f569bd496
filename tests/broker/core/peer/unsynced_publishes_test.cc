// A publish of another node is confirmed without the disk when consumers have acknowledged it, and in no other case.
#include "broker/core/peer/unsynced_publishes.h"

#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

constexpr int kFlood = 300;

/// The queue "q" is at the first node, whose disk stands still. The publisher is at the second one.
class ConsumedPublishes : public RemoteQueueTest {
protected:
    void SetUp() override {
        SimClient& home = cluster.client(0);
        amqp::Table dead_letters;
        dead_letters.add_string("x-dead-letter-exchange", "");
        dead_letters.add_string("x-dead-letter-routing-key", "other");
        declare(home, "q", dead_letters);
        home.declare_queue(1, "other");
        for (const ByteView queue : {"q", "other"}) bind(home, queue, "amq.fanout");
        publisher = &cluster.client(1);
        confirm_mode(*publisher);
    }
    SimClient& consumer_at(std::size_t node, ByteView queue = "q") {
        cluster.node(0).set_auto_sync(true);
        SimClient& consumer = cluster.client(node);
        qos(consumer, 2 * kFlood);
        consumer.consume(1, queue);
        // The first delivery of a queue waits for a commit, and that of a consumer for its slow start.
        cluster.client(0).publish(1, "", queue, "first");
        ack_all(consumer);
        cluster.advance(Milliseconds(1000));
        cluster.run();
        cluster.node(0).set_auto_sync(false);
        return consumer;
    }
    void ack_all(SimClient& consumer) {
        for (auto got = deliveries(consumer); !got.empty(); got = deliveries(consumer))
            consumer.ack(1, tag_of(got.back()), true);
    }
    /// The last publish that is confirmed.
    std::uint64_t confirmed() {
        for (const Received& one : publisher->take_all())
            confirmed_ = std::max(confirmed_, std::get<amqp::BasicAck>(one.method).delivery_tag);
        return confirmed_;
    }
    /// As a worker that hands the message on to the other queue.
    void move_in_transaction(std::size_t node) {
        SimClient& worker = consumer_at(node);
        worker.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
        publisher->publish(1, "", "q", "work");
        worker.publish(1, "", "other", "work");
        worker.ack(1, tag_of(deliveries(worker).at(0)));
        worker.send(1, amqp::TxCommit{});
        EXPECT_EQ(confirmed(), 0U);
        EXPECT_EQ(cluster.node(0).queue("q").messages_unacknowledged, 0U);
        cluster.node(0).set_auto_sync(true);
        EXPECT_EQ(confirmed(), 1U);
    }

    SimClient* publisher = nullptr;

private:
    std::uint64_t confirmed_ = 0;
};

TEST_P(ConsumedPublishes, AreConfirmedWithoutTheDisk) {
    for (const std::size_t node : {0U, 1U}) {
        SimClient& consumer = consumer_at(node);
        const std::uint64_t before = confirmed();
        publish_numbers(*publisher, "q", 0, 10);
        EXPECT_EQ(confirmed(), before);
        ack_all(consumer);
        EXPECT_EQ(confirmed(), before + 10);
        consumer.drop();
    }
}

TEST_P(ConsumedPublishes, WaitForAnEarlierOneThatIsInHand) {
    SimClient& consumer = consumer_at(1);
    publisher->publish(1, "", "q", "held");
    const std::uint64_t held = tag_of(deliveries(consumer).at(0));
    publisher->publish(1, "", "q", "done");
    consumer.ack(1, tag_of(deliveries(consumer).at(0)));
    EXPECT_EQ(confirmed(), 0U);
    consumer.ack(1, held);
    EXPECT_EQ(confirmed(), 2U);
}

TEST_P(ConsumedPublishes, WaitForEachOfTheirQueues) {
    SimClient& one = consumer_at(1);
    SimClient& other = consumer_at(1, "other");
    publisher->publish(1, "amq.fanout", "", "both");
    ack_all(one);
    EXPECT_EQ(confirmed(), 0U);
    ack_all(other);
    EXPECT_EQ(confirmed(), 1U);
}

TEST_P(ConsumedPublishes, ADeadLetterWaitsForTheDisk) {
    SimClient& consumer = consumer_at(1);
    publisher->publish(1, "", "q", "bad");
    consumer.nack(1, tag_of(deliveries(consumer).at(0)), false, false);
    EXPECT_EQ(confirmed(), 0U);
    EXPECT_EQ(cluster.node(0).queue("other").messages_ready, 1U);
    cluster.node(0).set_auto_sync(true);
    EXPECT_EQ(confirmed(), 1U);
}

TEST_P(ConsumedPublishes, ATransactionAtTheQueuesNodeWaitsForTheDisk) { move_in_transaction(0); }

TEST_P(ConsumedPublishes, ATransactionAtAnotherNodeWaitsForTheDisk) { move_in_transaction(1); }

TEST_P(ConsumedPublishes, GoToTheDiskWhenConsumersStop) {
    SimClient& consumer = consumer_at(1);
    std::uint64_t published = 0;
    const auto flood = [&] {
        publish_numbers(*publisher, "q", 0, kFlood);
        published += kFlood;
    };
    for (int i = 0; i < UnsyncedPublishes::kWinsToKeepUp; ++i) {
        flood();
        ack_all(consumer);
    }
    flood();
    EXPECT_EQ(confirmed(), published - kFlood);
    cluster.node(0).set_auto_sync(true);
    cluster.advance(UnsyncedPublishes::kPatienceMax);
    EXPECT_EQ(confirmed(), published);
    cluster.crash(0);
    EXPECT_EQ(cluster.node(0).queue("q").messages_ready, std::uint64_t{kFlood});
}

INSTANTIATE_TEST_SUITE_P(Modes, ConsumedPublishes, remote_modes(), name_of_mode);

/// Batches without stored messages count as consumed.
class Patience : public testing::Test {
protected:
    /// True where the commit is asked for at once.
    bool take(std::uint64_t publishes) {
        unsynced.note_awaited();
        return unsynced.end_batch(published += publishes, now);
    }
    void keep_up() {
        for (int i = 0; i < UnsyncedPublishes::kWinsToKeepUp; ++i) {
            ASSERT_TRUE(take(kFlood));
            ASSERT_EQ(unsynced.take_consumed(topology), published);
        }
    }

    Topology topology;
    UnsyncedPublishes unsynced;
    std::uint64_t published = 0;
    Milliseconds now{1000};
};

TEST_F(Patience, GrowsWithWhatIsUnansweredUpToALimit) {
    keep_up();
    EXPECT_FALSE(take(3 * UnsyncedPublishes::kAcksAMillisecond));
    EXPECT_EQ(unsynced.deadline(), now + UnsyncedPublishes::kRoundTrip + Milliseconds(3));
    EXPECT_EQ(unsynced.take_consumed(topology), published);
    EXPECT_EQ(unsynced.deadline(), std::nullopt);
    EXPECT_FALSE(take(1'000'000));
    EXPECT_EQ(unsynced.deadline(), now + UnsyncedPublishes::kPatienceMax);
}

TEST_F(Patience, IsNotAskedOfAPublisherWithASmallWindow) {
    keep_up();
    EXPECT_TRUE(take(UnsyncedPublishes::kUnansweredMin - 1));
}

TEST_F(Patience, IsNotAskedOfAPublishThatNeedsItsCommit) {
    keep_up();
    unsynced.insist_on_commit();
    EXPECT_TRUE(take(kFlood));
    EXPECT_EQ(unsynced.take_consumed(topology), 0U);
}

TEST_F(Patience, EndsWhenConsumersAreLate) {
    keep_up();
    EXPECT_FALSE(take(kFlood));
    EXPECT_FALSE(unsynced.take_overdue(now));
    EXPECT_TRUE(unsynced.take_overdue(now + UnsyncedPublishes::kPatienceMax));
    EXPECT_EQ(unsynced.deadline(), std::nullopt);
    EXPECT_TRUE(take(kFlood));
}

TEST_F(Patience, EndsWhenTheDiskIsFaster) {
    keep_up();
    EXPECT_FALSE(unsynced.on_committed(published));
    EXPECT_FALSE(take(kFlood));
    EXPECT_TRUE(unsynced.on_committed(published));
    EXPECT_TRUE(take(kFlood));
}

}  // namespace
}  // namespace lvt::broker
