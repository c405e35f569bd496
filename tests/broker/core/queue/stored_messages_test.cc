#include "broker/core/queue/queue.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

TEST(StoredMessages, TheEndFollowsTheRetirementOfAJournalWithManyCommits) {
    constexpr std::uint64_t kJournalCommits = 10'000;
    StoredMessages stored;
    for (std::uint64_t lsn = 1; lsn <= 5 * kJournalCommits; ++lsn) {
        stored.on_committed(storage::Lsn{lsn}, lsn + 1);
        ASSERT_LE(stored.commits.size(), 64U);
        if (lsn <= kJournalCommits || lsn % (kJournalCommits / 4) != 0) continue;
        const std::uint64_t retired = lsn - kJournalCommits;
        stored.on_retired(storage::Lsn{retired});
        EXPECT_LE(stored.end, retired + 1);
        EXPECT_GE(stored.end + kJournalCommits / 8, retired);
    }
}

}  // namespace
}  // namespace lvt::broker
