#include "broker/core/record/seq_set.h"

#include <gtest/gtest.h>

#include <random>
#include <set>

namespace lvt::broker {
namespace {

TEST(SeqSet, RaisesItsFloorOverWhatIsContiguous) {
    SeqSet set;
    EXPECT_TRUE(set.insert(2));
    EXPECT_EQ(set.floor(), 1u);
    EXPECT_TRUE(set.insert(1));
    EXPECT_EQ(set.floor(), 3u);
    EXPECT_FALSE(set.insert(2));
}

TEST(SeqSet, JoinsRunsThatTouchOrOverlap) {
    const std::vector<storage::SeqRun> joined{{1, 3}, {5, 6}, {20, 1}};
    EXPECT_EQ(joined_runs({{20, 1}, {6, 1}, {3, 1}, {5, 4}, {1, 2}, {8, 3}}), joined);
}

TEST(SeqSet, HoldsARunOfAnyLength) {
    const storage::SeqRun all{100, UINT64_MAX - 100};
    SeqSet set;
    EXPECT_EQ(set.insert_run(all), all.count);
    EXPECT_EQ(set.runs(), std::vector{all});
    const storage::SeqRun hole{std::uint64_t{1} << 40, 3};
    EXPECT_EQ(set.erase_run(hole), 3u);
    EXPECT_EQ(set.missing(all), std::vector{hole});
    set.raise_floor(100);
    EXPECT_EQ(set.floor(), hole.first);
    EXPECT_EQ(set.size(), UINT64_MAX - 4);
}

TEST(SeqSet, AgreesWithASetOfNumbers) {
    const std::uint64_t seed = std::random_device{}();
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    for (int round = 0; round < 200; ++round) {
        SeqSet set;
        std::set<storage::Seq> model;
        // Some rounds have runs that cover several words of the bitmap.
        const std::uint64_t scale = round % 10 == 0 ? 20 : 1;
        for (int step = 0; step < 60; ++step) {
            const storage::SeqRun run{1 + random() % (100 * scale), random() % (12 * scale)};
            std::uint64_t missing = 0;
            for (const storage::SeqRun& part : set.missing(run)) {
                for (storage::Seq seq = part.first; seq < part.end(); ++seq, ++missing)
                    ASSERT_FALSE(model.contains(seq)) << seq;
            }
            std::uint64_t fresh = 0;
            for (storage::Seq seq = run.first; seq < run.end(); ++seq) {
                fresh += model.insert(seq).second;
            }
            ASSERT_EQ(missing, fresh);
            ASSERT_EQ(set.insert_run(run), fresh);
            const storage::SeqRun taken{1 + random() % (120 * scale), random() % (9 * scale)};
            std::uint64_t erased = 0;
            for (storage::Seq seq = taken.first; seq < taken.end(); ++seq)
                erased += model.erase(seq);
            ASSERT_EQ(set.erase_run(taken), erased);
            if (step % 20 == 19) {
                const storage::Seq floor = random() % (100 * scale);
                set.raise_floor(floor);
                for (storage::Seq seq = 1; seq < floor; ++seq) model.insert(seq);
            }
            ASSERT_FALSE(model.contains(set.floor()));
            ASSERT_EQ(set.size(), model.size());
            for (storage::Seq seq = 1; seq < 120 * scale; ++seq) {
                ASSERT_EQ(set.contains(seq), model.contains(seq)) << seq;
            }
        }
        std::set<storage::Seq> listed;
        for (const auto& run : set.all_runs()) {
            for (storage::Seq seq = run.first; seq < run.end(); ++seq) listed.insert(seq);
        }
        ASSERT_EQ(listed, model);
        ASSERT_EQ(set.all_runs(), joined_runs(set.all_runs()));
    }
}

}  // namespace
}  // namespace lvt::broker
