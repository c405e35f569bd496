// A message that goes back to its publisher's node crosses the link once.
#include "broker/core/peer/lent_messages.h"

#include "broker/core/peer/peer_item.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

constexpr std::size_t kLentBodyBytes = 1000;

MessagePtr empty_message(MessagePool& pool) {
    return MessageBuilder::build(pool, {"", "", ByteView("\0\0", 2), 0}, {});
}

TEST(LentMessages, AreThereOnceAndUntilTheyAreReleased) {
    MessagePool pool;
    const MessagePtr message = empty_message(pool);
    LentMessages lent;
    for (const std::uint64_t number : {5u, 8u, 9u}) lent.add(number, message);
    EXPECT_FALSE(lent.has_room_for(5 + LentMessages::kSpanMax));
    for (const std::uint64_t number : {4u, 6u, 10u}) EXPECT_FALSE(lent.take(number));
    EXPECT_TRUE(lent.take(8));
    EXPECT_FALSE(lent.take(8));
    lent.release_up_to(8);
    EXPECT_FALSE(lent.take(5));
    EXPECT_FALSE(message.is_sole());
    lent.release_up_to(20);
    EXPECT_TRUE(message.is_sole());
    EXPECT_TRUE(lent.has_room_for(1'000'000));
}

TEST(BorrowedMessages, NeverNamesAnotherMessage) {
    MessagePool pool;
    BorrowedMessages borrowed;
    std::size_t found = 0;
    // The numbers outgrow the bits of a hint.
    const std::uint64_t rounds = 100;
    const std::uint64_t at_once = 1000;
    for (std::uint64_t first = 1; first < rounds * at_once; first += at_once) {
        std::vector<MessagePtr> messages;
        for (std::uint64_t i = 0; i < at_once; ++i)
            borrowed.add(first + i, messages.emplace_back(empty_message(pool)));
        for (std::uint64_t i = at_once; i-- > 0;) {
            ASSERT_FALSE(borrowed.take(*empty_message(pool)));
            const std::optional<std::uint64_t> number = borrowed.take(*messages[i]);
            ASSERT_EQ(number.value_or(first + i), first + i);
            ASSERT_FALSE(borrowed.take(*messages[i]));
            found += number.has_value();
        }
        borrowed.release_up_to(first + at_once - 1);
    }
    EXPECT_GT(found, rounds * at_once * 3 / 4);
}

/// A client of the second node publishes to a queue of the first, and consumes from it.
class Lending : public RemoteQueueTest {
protected:
    void SetUp() override {
        cluster.client(0).declare_queue(1, "q");
        away = &cluster.client(1);
        qos(*away, 1000);
        away->consume(1, "q");
        away->publish(1, "", "q", "first");
        away->ack(1, tag_of(deliveries(*away).at(0)));
        confirm_mode(*away);
        cluster.node(0).set_auto_sync(false);
        cluster.node(0).on_turn = [this](const TurnOutput& output) {
            for (const PeerBatch& batch : output.peers) bytes_back += batch.bytes.size();
        };
    }
    std::vector<Bytes> publish_large(int first, int count) {
        std::vector<Bytes> all = numbers(first, count);
        for (Bytes& body : all) away->publish(1, "", "q", body.append(kLentBodyBytes, 'x'));
        return all;
    }

    SimClient* away = nullptr;
    std::size_t bytes_back = 0;
};

TEST_P(Lending, SparesTheWayBack) {
    const std::vector<Bytes> published = publish_large(0, 100);
    EXPECT_EQ(bodies(deliveries(*away)), published);
    EXPECT_LT(bytes_back, published.size() * kLentBodyBytes / 4);
    cluster.node(0).set_auto_sync(true);
    EXPECT_EQ(confirms(*away), std::pair(100ul, 0ul));
}

TEST_P(Lending, WhatIsReturnedComesAgain) {
    const std::vector<Bytes> published = publish_large(0, 10);
    away->nack(1, tag_of(deliveries(*away).back()), true, true);
    EXPECT_EQ(bodies(deliveries(*away)), published);
}

TEST_P(Lending, WhatWasConfirmedComesWhole) {
    cluster.node(0).set_auto_sync(true);
    const std::vector<Bytes> published = publish_large(0, 1200);
    std::vector<Received> got = deliveries(*away);
    away->ack(1, tag_of(got.back()), true);
    std::ranges::move(deliveries(*away), std::back_inserter(got));
    EXPECT_EQ(bodies(got), published);
}

TEST_P(Lending, BeginsAnewWithAStream) {
    (void)publish_large(0, 10);
    cluster.run();
    cluster.cut(0, 1);
    cluster.node(0).set_auto_sync(true);
    cluster.run();
    cluster.join(0, 1);
    away = &cluster.client(1);
    qos(*away, 1000);
    away->consume(1, "q");
    EXPECT_EQ(deliveries(*away).size(), 10u);
    const std::vector<Bytes> published = publish_large(10, 20);
    EXPECT_EQ(bodies(deliveries(*away)), published);
}

INSTANTIATE_TEST_SUITE_P(Modes, Lending, remote_modes(), name_of_mode);

}  // namespace
}  // namespace lvt::broker
