#include "storage/store/large_commits.h"

#include <gtest/gtest.h>

namespace lvt::storage {
namespace {

class LargeCommitsTest : public testing::Test {
protected:
    using Ranges = std::vector<LargeCommits::Range>;
    static constexpr TargetRun kSettled{QueueUid{1}, {2, 3}};
    static constexpr TargetRun kLives{QueueUid{1}, {5, 1}};

    void note(std::uint64_t lsn, std::optional<std::vector<TargetRun>> only_for) {
        Draft commit(Bytes(100'000, 'x'));
        commit.only_for = std::move(only_for);
        commits.note(Lsn{lsn}, commit);
    }
    Ranges needed(std::uint64_t after, std::uint64_t last) {
        const QueueState queue{.queue = kLives.queue, .next_seq = 6, .floor = kLives.run.first};
        return commits.take_needed({Lsn{after}, Lsn{last}}, LiveIndex(std::vector{queue}));
    }

    LargeCommits commits;
};

TEST_F(LargeCommitsTest, LeavesOutThoseInWhichNothingLives) {
    note(1, std::vector{kSettled});
    note(3, std::vector<TargetRun>());
    note(4, std::vector{kSettled});
    EXPECT_EQ(
        commits.with_messages({Lsn{0}, Lsn{4}}), (Ranges{{Lsn{0}, Lsn{2}}, {Lsn{3}, Lsn{4}}}));
    EXPECT_EQ(needed(0, 6), (Ranges{{Lsn{1}, Lsn{2}}, {Lsn{4}, Lsn{6}}}));
}

TEST_F(LargeCommitsTest, NeedsWhatLivesOrIsUnknown) {
    note(1, std::vector{kSettled, kLives});
    note(2, std::nullopt);
    EXPECT_EQ(needed(0, 2), (Ranges{{Lsn{0}, Lsn{2}}}));
}

TEST_F(LargeCommitsTest, KeepsLaterOnesForTheNextRetirement) {
    note(2, std::vector{kSettled});
    EXPECT_EQ(needed(0, 1), (Ranges{{Lsn{0}, Lsn{1}}}));
    EXPECT_TRUE(needed(1, 2).empty());
}

TEST(LiveIndex, KnowsOfEveryRunWhetherOneOfItsMessagesLives) {
    const QueueUid uid{1};
    LiveIndex live(
        std::vector{
            QueueState{.queue = uid, .next_seq = 20, .floor = 4, .settled = {{6, 3}, {12, 1}}}});
    for (Seq first = 1; first < 20; ++first) {
        bool lives = false;
        for (Seq last = first; last < 20; ++last) {
            lives |= live.is_live({uid, last});
            EXPECT_EQ(live.may_live({uid, {first, last - first + 1}}), lives) << first << last;
        }
    }
    EXPECT_FALSE(live.may_live({QueueUid{2}, {1, 20}}));
    live.set_deleted(uid);
    EXPECT_FALSE(live.may_live({uid, {1, 20}}));
}

}  // namespace
}  // namespace lvt::storage
