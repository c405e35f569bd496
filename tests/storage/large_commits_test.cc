#include "storage/large_commits.h"

#include <gtest/gtest.h>

namespace lvt::storage {
namespace {

class LargeCommitsTest : public testing::Test {
protected:
    using Ranges = std::vector<LargeCommits::Range>;
    static constexpr Target kSettled{QueueUid{1}, 4};
    static constexpr Target kLives{QueueUid{1}, 5};

    void note(std::uint64_t lsn, std::optional<std::vector<Target>> only_for) {
        Draft commit(Bytes(100'000, 'x'));
        commit.only_for = std::move(only_for);
        commits.note(Lsn{lsn}, commit);
    }
    Ranges needed(std::uint64_t after, std::uint64_t last) {
        const QueueState queue{.queue = kLives.queue, .next_seq = 6, .floor = kLives.seq};
        return commits.take_needed({Lsn{after}, Lsn{last}}, LiveIndex(std::vector{queue}));
    }

    LargeCommits commits;
};

TEST_F(LargeCommitsTest, LeavesOutThoseInWhichNothingLives) {
    note(1, std::vector{kSettled});
    note(3, std::vector<Target>());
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

}  // namespace
}  // namespace lvt::storage
