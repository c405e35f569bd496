#include "broker/core/queue/queue_order.h"

#include "broker/core/message/repacker.h"

#include <gtest/gtest.h>

#include <random>

namespace lvt::broker {
namespace {

class QueueOrderTest : public testing::Test {
protected:
    MessagePtr message(ByteView body) {
        MessageParts parts;
        parts.properties = ByteView("\0\0", 2);
        parts.body_size = body.size();
        parts.persistent = true;
        return MessageBuilder::build(pool, parts, body);
    }

    MessagePool pool;
    std::uint64_t gauge = 0;
    std::uint64_t ready_total = 0;
    QueueOrder order{gauge, ready_total};
};

TEST_F(QueueOrderTest, AMessageThatMovedToTheTailDoesNotEndThePaging) {
    for (int i = 0; i < 2; ++i) order.enqueue(message("old"));
    ASSERT_EQ(order.page_out_to({storage::PageId(1), 1, 1}).size(), 1u);
    QueuedMessage returned = *order.take();
    returned.delivered = true;
    const storage::Seq seq = order.enqueue(std::move(returned));
    order.enqueue(message("new"));
    for (const unsigned id : {2U, 3U}) (void)order.page_out_to({storage::PageId(id), 1, 1}, true);
    EXPECT_EQ(order.resident_bytes(), 0u);
    order.for_each_page([&](const QueuePage& page) {
        EXPECT_EQ(page.delivered.size(), page.from == seq ? 1u : 0u);
    });
}

TEST_F(QueueOrderTest, ARepackFreesTheChunksThatSmallMessagesPin) {
    QueueOrder other{gauge, ready_total};
    const std::uint64_t before = MessagePool::chunk_bytes();
    for (int i = 0; i < 50; ++i) {
        const MessagePtr waiting = message(std::to_string(i));
        for (QueueOrder* const queue : {&order, &other}) queue->enqueue(MessagePtr(waiting));
        for (int busy = 0; busy < 22; ++busy) (void)message(Bytes(3000, 'x'));
    }
    ASSERT_GE(MessagePool::chunk_bytes() - before, 50 * MessagePool::kChunkBytes);
    const std::uint64_t charged = gauge;
    {
        Repacker repacker(pool);
        for (QueueOrder* const queue : {&order, &other}) queue->repack(repacker);
    }
    EXPECT_LE(MessagePool::chunk_bytes() - before, 2 * MessagePool::kChunkBytes);
    EXPECT_EQ(gauge, charged) << "the queues still share each message";
    for (int i = 0; i < 50; ++i) EXPECT_EQ(order.take()->message->body(), std::to_string(i));
}

TEST_F(QueueOrderTest, PutsBackInPlaceInAnyOrder) {
    for (int i = 0; i < 6; ++i) order.enqueue(message(std::to_string(i)));
    std::vector<QueuedMessage> taken;
    for (int i = 0; i < 5; ++i) taken.push_back(*order.take());
    std::swap(taken[0], taken[3]);
    taken.erase(taken.begin() + 1);
    order.requeue(std::move(taken));
    std::string bodies;
    while (auto entry = order.take()) bodies += entry->message->body();
    EXPECT_EQ(bodies, "02345");
    EXPECT_EQ(gauge, 0u);
}

using Pages = std::map<storage::PageId, std::vector<QueuedMessage>>;
using Ready = std::map<storage::Seq, MessagePtr>;

/// Chosen messages of a page come back by themselves. Some are taken out, others stay.
void take_from_page(QueueOrder& order, Pages& pages, Ready& ready, std::mt19937_64& random) {
    const auto page = std::next(pages.begin(), random() % pages.size());
    std::vector<storage::Seq> chosen;
    for (const QueuedMessage& entry : page->second)
        if (random() % 2) chosen.push_back(entry.seq);
    page->second = order.page_in_only(page->first, std::move(page->second), chosen);
    if (page->second.empty()) pages.erase(page);
    for (const storage::Seq seq : chosen) {
        if (random() % 2) continue;
        const auto taken = order.take_at(seq);
        ASSERT_TRUE(taken);
        ASSERT_EQ(&*taken->message, &*ready.extract(seq).mapped());
    }
}

/// Random enqueues, takes, returns, page-outs and page-ins keep the order and lose nothing.
TEST_F(QueueOrderTest, AgreesWithASortedList) {
    const std::uint64_t seed = std::random_device{}();
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    Ready ready, in_hand;
    Pages pages;
    std::uint64_t last_page = 0;
    for (int step = 0; step < 40'000; ++step) {
        switch (random() % 8) {
            case 0:
            case 1: {
                const auto body = message("m");
                ready[order.enqueue(MessagePtr(body))] = body;
                break;
            }
            case 2:
            case 3: {
                if (order.wants_page_in()) {
                    std::vector<QueuedMessage> entries;
                    const ColdRange cold = order.cold();
                    const storage::Seq covered = std::min(cold.to, cold.from + 1 + random() % 20);
                    for (auto at = ready.lower_bound(cold.from);
                         at != ready.end() && at->first < covered;
                         ++at) {
                        entries.push_back({at->first, at->second});
                    }
                    order.page_in(std::move(entries), covered);
                }
                if (const auto page = order.wanted_page()) {
                    order.page_in(*page, std::move(pages.extract(*page).mapped()));
                }
                auto entry = order.take();
                if (!entry) break;
                ASSERT_EQ(entry->seq, ready.begin()->first);
                in_hand[entry->seq] = entry->message;
                ready.erase(ready.begin());
                break;
            }
            case 4: {
                std::vector<QueuedMessage> back;
                while (!in_hand.empty() && random() % 4) {
                    auto at = std::next(in_hand.begin(), random() % in_hand.size());
                    back.push_back({at->first, at->second, 1, 0, true});
                    ready[at->first] = at->second;
                    in_hand.erase(at);
                }
                order.requeue(std::move(back));
                break;
            }
            case 5:
                if (random() % 10 == 0) order.page_out(order.next_seq() - random() % 5, 100);
                break;
            case 6: {
                if (random() % 5) break;
                const storage::PageId id(++last_page);
                auto page =
                    order.page_out_to({id, random() % 1000, 1 + random() % 1000}, random() % 2);
                if (!page.empty()) pages[id] = std::move(page);
                break;
            }
            case 7:
                if (!pages.empty()) take_from_page(order, pages, ready, random);
                break;
        }
        ASSERT_EQ(order.ready(), ready.size());
        ASSERT_EQ(ready_total, ready.size());
    }
    order.for_each_page(
        [&](const QueuePage& page) { EXPECT_EQ(page.count, pages[page.id].size()); });
}

TEST(UnackedList, AgreesWithAMapWhereOneStaysInHandForLong) {
    const std::uint64_t seed = std::random_device{}();
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    UnackedList list;
    std::map<DeliveryIndex, std::uint64_t> model;
    for (std::uint64_t step = 0; step < 50'000; ++step) {
        Unacked unacked;
        unacked.ordinal = step;
        model[list.push(std::move(unacked))] = step;
        while (model.size() > 1 + random() % 300) {
            // Nearly always behind the first one.
            auto at = std::next(model.begin(), step % 10'000 == 9'999 ? 0 : 1);
            const DeliveryIndex first = at->first;
            const DeliveryIndex end = first + 1 + random() % 5;
            list.take_range(first, end, [&](Unacked&& taken) {
                ASSERT_TRUE(model.contains(taken.index));
                ASSERT_EQ(model[taken.index], taken.ordinal);
                model.erase(taken.index);
            });
            ASSERT_FALSE(model.contains(first));
        }
        ASSERT_EQ(list.count(), model.size());
    }
}

}  // namespace
}  // namespace lvt::broker
