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

TEST(SeqSet, AgreesWithASetOfNumbers) {
    const std::uint64_t seed = std::random_device{}();
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    for (int round = 0; round < 200; ++round) {
        SeqSet set;
        std::set<storage::Seq> model;
        for (int step = 0; step < 60; ++step) {
            const storage::SeqRun run{1 + random() % 100, random() % 12};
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
            const storage::SeqRun taken{1 + random() % 120, random() % 9};
            std::uint64_t erased = 0;
            for (storage::Seq seq = taken.first; seq < taken.end(); ++seq)
                erased += model.erase(seq);
            ASSERT_EQ(set.erase_run(taken), erased);
            ASSERT_EQ(set.size(), model.size());
            for (storage::Seq seq = 1; seq < 120; ++seq) {
                ASSERT_EQ(set.contains(seq), model.contains(seq)) << seq;
            }
        }
        std::set<storage::Seq> listed;
        for (const auto& run : set.all_runs()) {
            for (storage::Seq seq = run.first; seq < run.end(); ++seq) listed.insert(seq);
        }
        ASSERT_EQ(listed, model);
    }
}

}  // namespace
}  // namespace lvt::broker
