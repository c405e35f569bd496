#include "broker/core/queue/sorted_ring.h"

#include <gtest/gtest.h>

#include <random>
#include <set>

namespace lvt::broker {
namespace {

using storage::Seq;

/// Applies each operation to a ring and to a set of seqs.
class SortedRingTest : public testing::Test {
protected:
    void append(std::size_t count) {
        for (; count > 0; --count) {
            model.insert(next);
            ring.push_back({.seq = next++});
        }
    }
    void take_front(std::size_t count) {
        for (; count > 0 && !model.empty(); --count) {
            taken.push_back(model.extract(model.begin()).value());
            ASSERT_EQ(ring.pop_front().seq, taken.back());
        }
    }
    void take_at(Seq seq) {
        const auto entry = ring.take_at(seq);
        ASSERT_EQ(entry ? entry->seq : 0, model.erase(seq) * seq);
        if (entry) taken.push_back(seq);
    }
    void requeue_any(std::size_t count) {
        std::vector<QueuedMessage> entries;
        for (; count > 0 && !taken.empty(); --count, taken.pop_back()) {
            std::swap(taken[random() % taken.size()], taken.back());
            entries.push_back({.seq = taken.back()});
            model.insert(taken.back());
        }
        std::ranges::sort(entries, {}, &QueuedMessage::seq);
        ring.merge(std::move(entries));
    }
    void check_at(Seq seq) {
        const auto expected = model.lower_bound(seq);
        const QueuedMessage* const found = ring.find_from(seq);
        ASSERT_EQ(found ? found->seq : 0, expected == model.end() ? 0 : *expected);
        const auto below = static_cast<std::size_t>(std::distance(model.begin(), expected));
        ASSERT_FALSE(ring.has_more_below(seq, below));
        ASSERT_TRUE(below == 0 || ring.has_more_below(seq, below - 1));
    }
    void check_all() {
        std::vector<Seq> listed;
        std::as_const(ring).for_each([&](const QueuedMessage& one) { listed.push_back(one.seq); });
        ASSERT_TRUE(std::ranges::equal(listed, model));
        ASSERT_EQ(ring.size(), model.size());
        ASSERT_EQ(ring.empty() ? 0 : ring.front().seq, model.empty() ? 0 : *model.begin());
    }

    const std::uint64_t seed = std::random_device{}();
    const testing::ScopedTrace trace{__FILE__, __LINE__, "seed " + std::to_string(seed)};
    std::mt19937_64 random{seed};
    SortedRing ring;
    std::set<Seq> model;
    std::vector<Seq> taken;
    Seq next = 1;
};

TEST_F(SortedRingTest, MessagesThatReturnInAnyOrderGetTheirPlaces) {
    append(3000);
    take_front(2000);
    while (!taken.empty()) requeue_any(1);
    check_all();
    take_front(3000);
    EXPECT_TRUE(ring.empty());
}

TEST_F(SortedRingTest, AccessByIndexIncludesTheReturnedMessages) {
    append(1000);
    take_at(500);
    requeue_any(1);
    const Ring<QueuedMessage>& flat = ring.flat();
    ASSERT_EQ(flat.size(), 1000u);
    for (std::size_t at = 0; at < flat.size(); ++at) ASSERT_EQ(flat[at].seq, at + 1);
}

TEST_F(SortedRingTest, AgreesWithASetOfSeqs) {
    append(1000);
    for (int step = 0; step < 5000 && !HasFatalFailure(); ++step) {
        const std::size_t count = random() % (random() % 50 == 0 ? 800 : 3);
        if (const auto kind = random() % 100; kind < 10)
            take_front(count);
        else if (kind < 12)
            append(count % 10);
        else if (kind < 50)
            take_at(1 + random() % next);
        else
            requeue_any(count);
        check_at(random() % (next + 1));
        check_all();
    }
}

}  // namespace
}  // namespace lvt::broker
