#include "storage/journal/journal_index.h"

#include <gtest/gtest.h>

namespace lvt::storage {
namespace {

constexpr QueueUid kReadQueue{7};
constexpr QueueUid kOther{8};

/// Commits with one message each.
class Commits {
public:
    explicit Commits(JournalIndex& index) : index_(index) {}

    void add(const std::vector<Target>& targets, std::size_t bytes = 100, std::uint64_t body = 0) {
        lsn_ = Lsn{lsn_.value() + 1};
        CommitOutline commit{lsn_, bytes};
        for (const Target& one : targets)
            commit.runs.push_back({one.queue, {one.seq, 1}, {lsn_, 1, 99}, body});
        index_.add(commit);
    }
    void add(const PieceEntry& piece) {
        lsn_ = Lsn{lsn_.value() + 1};
        index_.add(CommitOutline{lsn_, kPieceBytes, {}, {{piece.body_id, piece.part, {lsn_}}}});
    }

private:
    JournalIndex& index_;
    Lsn lsn_;
};

}  // namespace

TEST(JournalIndex, AQueueThatIsAloneHasAStretchInManyCommits) {
    JournalIndex index(0);
    Commits commits(index);
    constexpr std::size_t kCommits = 100'000;
    for (Seq seq = 1; seq <= kCommits; ++seq) commits.add({{kReadQueue, seq}});
    const auto stretches = index.stretches(kReadQueue, 1);
    EXPECT_LE(stretches.size(), kCommits * 100 / JournalIndex::kStretchBytes + 1);
    Seq next = 1;
    for (const JournalIndex::Stretch& stretch : stretches) {
        EXPECT_EQ(stretch.first, next);
        EXPECT_EQ(stretch.begin, Lsn{next});
        next = stretch.end().value() + 1;
    }
    EXPECT_EQ(next, kCommits + 1);
}

TEST(JournalIndex, CountsTheBytesOfLiveMessagesOnce) {
    JournalIndex index;
    Commits commits(index);
    commits.add({{kReadQueue, 1}});
    commits.add({{kReadQueue, 2}, {kOther, 1}});
    commits.add({{kOther, 2}});
    EXPECT_EQ(index.live_bytes(LiveIndex({QueueState{kReadQueue}, QueueState{kOther}})), 3 * 99u);
    EXPECT_EQ(
        index.live_bytes(LiveIndex({QueueState{kReadQueue, 3, 2}, QueueState{kOther}})), 2 * 99u);
    EXPECT_EQ(index.live_bytes(LiveIndex()), 0u);
}

TEST(JournalIndex, CountsNoStretchThatIsPartlySettled) {
    JournalIndex index;
    index.add(CommitOutline{Lsn{1}, 900, {{kReadQueue, {1, 8}, {Lsn{1}, 1, 800}, 0}}});
    index.add(CommitOutline{Lsn{2}, 900, {{kReadQueue, {9, 8}, {Lsn{2}, 1, 700}, 0}}});
    const auto live_bytes = [&index](SeqRun settled) {
        return index.live_bytes(LiveIndex({QueueState{kReadQueue, 17, 1, {settled}}}));
    };
    EXPECT_EQ(live_bytes({2, 7}), 700u);
    EXPECT_EQ(live_bytes({16, 1}), 800u);
    EXPECT_EQ(live_bytes({8, 2}), 0u);
}

TEST(JournalIndex, CountsThePiecesThatALiveMessageHasInTheJournal) {
    JournalIndex index;
    index.add(PiecePlace{5, 0, {Lsn{1}, 1, 1000}});
    index.add(PiecePlace{5, 1, {Lsn{2}, 1, 100}});
    index.add(CommitOutline{Lsn{3}, 10, {{kReadQueue, {1, 1}, {Lsn{3}, 1, 10}, 5}}});
    const LiveIndex live({QueueState{kReadQueue}});
    EXPECT_EQ(index.live_bytes(live), 1110u);
    EXPECT_EQ(index.live_bytes(LiveIndex()), 0u);
    index.forget(Lsn{1});
    EXPECT_EQ(index.live_bytes(live), 110u);
}

TEST(JournalIndex, AStretchEndsWithTheLastMessageOfTheQueue) {
    JournalIndex index(0);
    Commits commits(index);
    for (Seq seq = 1; seq <= 100; ++seq) commits.add({{kOther, seq}});
    commits.add({{kReadQueue, 5}});
    for (Seq seq = 101; seq <= 200; ++seq) commits.add({{kOther, seq}});
    const auto stretches = index.stretches(kReadQueue, 1);
    ASSERT_EQ(stretches.size(), 1u);
    EXPECT_EQ(stretches[0].begin, Lsn{101});
    EXPECT_EQ(stretches[0].end(), Lsn{101});
    EXPECT_EQ(index.first(kReadQueue), Seq{5});
    EXPECT_EQ(index.first(QueueUid{9}), std::nullopt);
}

TEST(JournalIndex, FindsTheStretchThatMayHoldASeq) {
    JournalIndex index(0);
    Commits commits(index);
    for (Seq seq = 10; seq <= 50; seq += 10)
        commits.add({{kReadQueue, seq}}, JournalIndex::kStretchBytes);
    EXPECT_EQ(index.stretches(kReadQueue, 1).front().first, Seq{10});
    EXPECT_EQ(index.stretches(kReadQueue, 30).front().first, Seq{30});
    EXPECT_EQ(index.stretches(kReadQueue, 39).front().first, Seq{30});
    EXPECT_EQ(index.stretches(kReadQueue, 99).front().first, Seq{50});
}

TEST(JournalIndex, KeepsWhatCameBehindAHigherSeqApart) {
    JournalIndex index(0);
    Commits commits(index);
    for (const Seq seq : {5, 3, 6, 2, 7}) commits.add({{kReadQueue, seq}});
    const auto late = index.late(kReadQueue);
    ASSERT_EQ(late.size(), 2u);
    EXPECT_EQ(late[0].seq, Seq{2});
    EXPECT_EQ(late[0].lsn, Lsn{4});
    EXPECT_EQ(late[1].seq, Seq{3});
    EXPECT_EQ(index.first(kReadQueue), Seq{2});
}

TEST(JournalIndex, ForgetsWhatIsNotInTheJournalAnyMore) {
    JournalIndex index(0);
    Commits commits(index);
    for (Seq seq = 1; seq <= 9; ++seq) commits.add({{kReadQueue, seq}, {kOther, seq}});
    commits.add({{kReadQueue, 10}});
    index.forget(Lsn{9});
    EXPECT_EQ(index.first(kOther), std::nullopt);
    EXPECT_EQ(index.stretches(kReadQueue, 1).front().begin, Lsn{10});
    index.forget(Lsn{10});
    EXPECT_TRUE(index.empty());
}

TEST(JournalIndex, IsExactWithinItsBudget) {
    JournalIndex index(10 * sizeof(JournalIndex::Stretch));
    Commits commits(index);
    for (Seq seq = 1; seq <= 100; ++seq) commits.add({{kReadQueue, seq}});
    EXPECT_EQ(index.stretches(kReadQueue, 1).size(), 11u);
    EXPECT_TRUE(index.stretches(kReadQueue, 10).front().is_exact());
    EXPECT_FALSE(index.stretches(kReadQueue, 11).front().is_exact());
    index.forget(Lsn{50});
    commits.add({{kReadQueue, 101}});
    EXPECT_EQ(index.stretches(kReadQueue, 1).front().end(), Lsn{100});
    EXPECT_TRUE(index.stretches(kReadQueue, 101).front().is_exact());
    EXPECT_FALSE(index.is_too_large());
    for (std::uint64_t queue = 100; queue < 120; ++queue) commits.add({{QueueUid{queue}, 1}});
    EXPECT_TRUE(index.is_too_large());
}

TEST(JournalIndex, SplitsARunThatBeginsLate) {
    JournalIndex index;
    Commits(index).add({{kReadQueue, 5}});
    index.add(CommitOutline{Lsn{2}, 100, {{kReadQueue, {4, 4}, {Lsn{2}, 1, 99}}}});
    EXPECT_EQ(index.late(kReadQueue).size(), 2u);
    EXPECT_EQ(index.stretches(kReadQueue, 7).front().first, Seq{6});
}

TEST(JournalIndex, KnowsPiecesForAsLongAsTheirMessageIsThere) {
    JournalIndex index(0);
    Commits commits(index);
    commits.add(PieceEntry{{{kReadQueue, 1}}, 77, 0});
    commits.add(PieceEntry{{{kReadQueue, 1}}, 77, 1});
    commits.add({{kReadQueue, 1}}, 100, 77);
    EXPECT_EQ(index.find_piece(77, 1).value().lsn, Lsn{2});
    EXPECT_EQ(index.find_piece(77, 2), std::nullopt);
    index.forget(Lsn{1});
    EXPECT_EQ(index.find_piece(77, 0), std::nullopt);
    EXPECT_EQ(index.find_piece(77, 1).value().lsn, Lsn{2});
    index.forget(Lsn{2});
    EXPECT_TRUE(index.knows_body(77));
    index.forget(Lsn{3});
    EXPECT_FALSE(index.knows_body(77));
}

}  // namespace lvt::storage
