#include "broker/core/pages/page_index.h"

#include "protocol/base/random.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <tuple>

namespace lvt::broker {
namespace {

auto indexed_fields(const QueuedMessage& entry) {
    return std::tuple(entry.seq, entry.delivery_count, entry.stored_returns(), entry.delivered);
}

TEST(PageIndex, ReturnsEntriesOfAnyOrderWithTheirCounts) {
    for (const std::uint64_t seed : storage::seeds(20)) {
        SCOPED_TRACE(seed);
        SeededRandom random(seed);
        std::vector<QueuedMessage> entries;
        QueuedMessage entry;
        for (int i = 0; i < 500; ++i) {
            entry.seq = random.next() % 4 != 0 ? entry.seq + 1 : 1 + (random.next() >> 10U);
            if (random.next() % 5 == 0) entry.delivered = !entry.delivered;
            if (random.next() % 9 == 0) {
                const auto counts = static_cast<std::uint32_t>(random.next() % 2 * random.next());
                entry.restore_counts(counts, counts >> 8U);
            }
            entries.push_back(random.next() % 4 == 0 ? QueuedMessage() : entry);
        }
        const std::vector<QueuedMessage> found = PageIndex(entries).entries();
        EXPECT_TRUE(std::ranges::equal(found, entries, {}, indexed_fields, indexed_fields));
    }
}

}  // namespace
}  // namespace lvt::broker
