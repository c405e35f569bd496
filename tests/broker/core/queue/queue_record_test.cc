#include "broker/core/record/queue_record.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using storage::CountsEntry;
using storage::Lsn;
using storage::QueueState;
using storage::QueueUid;
using storage::Seq;
using storage::SeqRun;
using storage::SettledEntry;

constexpr QueueUid kQueue{7};
constexpr std::uint64_t kBodyBytes = 100;

MessagesEntry messages(Seq first, std::uint64_t count = 1) {
    return {kQueue, {first, count}, count * kBodyBytes, false};
}
SettledEntry settled(Seq first, std::uint64_t count = 1) { return {kQueue, {{first, count}}}; }
CountsEntry left(std::uint64_t bodies) {
    return {kQueue, storage::kBodyBytesSeq, 0, static_cast<std::uint32_t>(bodies * kBodyBytes)};
}

/// Returns a state in which the store has the messages 1 to 9.
QueueState nine_stored() {
    QueueState state;
    state.queue = kQueue;
    state.next_seq = 10;
    state.live_messages = 9;
    state.live_bytes = 9 * (kBodyBytes + 400);
    state.live_body_bytes = 9 * kBodyBytes;
    return state;
}

std::vector<Seq> living(const QueueRecord& record) {
    std::vector<Seq> out;
    for (Seq seq = 1; seq < record.next_seq(); ++seq) {
        if (record.lives(seq)) out.push_back(seq);
    }
    return out;
}

TEST(QueueRecord, AMessageThatIsStoredTwiceCountsOnce) {
    QueueRecord record(nine_stored(), Lsn{1});
    record.apply(Lsn{2}, messages(5, 5));
    EXPECT_EQ(record.body_bytes(), 9 * kBodyBytes);
    EXPECT_TRUE(record.exact());
    record.apply(Lsn{3}, messages(8, 4));
    EXPECT_EQ(record.count(), 11u);
    EXPECT_EQ(record.body_bytes(), 11 * kBodyBytes);
    EXPECT_FALSE(record.exact());
}

TEST(QueueRecord, SeqsThatNoCommitHasAreSettled) {
    QueueRecord record;
    record.apply(Lsn(1), messages(2, 2));
    record.apply(Lsn(2), messages(6));
    EXPECT_EQ(living(record), (std::vector<Seq>{2, 3, 6}));
    record.apply(Lsn(3), settled(9));
    EXPECT_EQ(record.next_seq(), 10u);
    EXPECT_EQ(record.count(), 3u);
    EXPECT_EQ(record.body_bytes(), 3 * kBodyBytes);
    EXPECT_TRUE(record.exact());
}

TEST(QueueRecord, SeqsOfACommitMayStandInAnyOrder) {
    QueueRecord record;
    for (const Seq seq : {2, 1, 5, 3}) record.apply(Lsn(1), messages(seq));
    EXPECT_EQ(living(record), (std::vector<Seq>{1, 2, 3, 5}));
    EXPECT_EQ(record.count(), 4u);
}

TEST(QueueRecord, SettlesLowerCountAndSize) {
    QueueRecord record(nine_stored(), Lsn(20));
    record.apply(Lsn(21), messages(10));
    record.apply(Lsn(21), settled(1, 4));
    EXPECT_FALSE(record.exact());
    record.apply(Lsn(21), left(6));
    EXPECT_TRUE(record.exact());
    EXPECT_EQ(record.count(), 6u);
    EXPECT_EQ(record.body_bytes(), 6 * kBodyBytes);
}

TEST(QueueRecord, SettlesWithoutASizeMakeItAnEstimate) {
    QueueRecord record(nine_stored(), Lsn(20));
    record.apply(Lsn(21), settled(1, 3));
    EXPECT_FALSE(record.exact());
    EXPECT_EQ(record.count(), 6u);
    EXPECT_EQ(record.body_bytes(), 6 * kBodyBytes);
    record.apply(Lsn(22), settled(1, 9));
    EXPECT_TRUE(record.exact());
    EXPECT_EQ(record.body_bytes(), 0u);
}

TEST(QueueRecord, CommitsThatTheSnapshotKnowsMayComeOnceMore) {
    QueueState state = nine_stored();
    state.floor = 4;
    state.live_messages = 6;
    state.live_body_bytes = 6 * kBodyBytes;
    QueueRecord record(state, Lsn(20));
    record.apply(Lsn(18), messages(2, 5));
    record.apply(Lsn(19), settled(2, 2));
    record.apply(Lsn(19), left(7));
    EXPECT_EQ(record.state(kQueue).settled, state.settled);
    EXPECT_EQ(record.state(kQueue).floor, state.floor);
    EXPECT_EQ(record.count(), 6u);
    EXPECT_EQ(record.body_bytes(), 6 * kBodyBytes);
}

TEST(QueueRecord, TheJournalKnowsBetterThanAStateThatTookAMessageForSettled) {
    QueueState state;
    state.next_seq = state.floor = 4;
    QueueRecord record(state, Lsn(9));
    for (const Seq seq : {3, 1, 2}) record.apply(Lsn(5), messages(seq));
    record.apply(Lsn(6), settled(2));
    EXPECT_EQ(living(record), (std::vector<Seq>{1, 3}));
}

TEST(QueueRecord, WhatAnEarlierVersionCountedIsAnEstimate) {
    QueueState state = nine_stored();
    state.live_body_bytes.reset();
    const QueueRecord record(state, Lsn(20));
    EXPECT_FALSE(record.exact());
    EXPECT_TRUE(record.expiring());
    EXPECT_EQ(record.count(), 9u);
}

TEST(QueueRecord, KnowsWhichMessagesWereDelivered) {
    QueueRecord record;
    record.apply(Lsn(1), messages(1, 3));
    record.apply(Lsn(1), storage::DeliveringEntry{kQueue});
    EXPECT_TRUE(record.delivering());
    record.apply(Lsn(2), storage::DeliveredAtStopEntry{kQueue, {{1, 1}, {6, 1}}});
    EXPECT_FALSE(record.delivering());
    EXPECT_EQ(record.delivered().size(), 2u);
    // A transient message had that seq.
    EXPECT_EQ(record.next_seq(), 7u);
    EXPECT_EQ(record.count(), 3u);
}

TEST(QueueRecord, CountsGoWithTheirMessage) {
    QueueRecord record;
    record.apply(Lsn(1), messages(1, 2));
    record.apply(Lsn(1), CountsEntry{kQueue, 2, 3, 1});
    record.apply(Lsn(1), CountsEntry{kQueue, 9, 3, 1});
    ASSERT_TRUE(record.find_counts(2));
    EXPECT_EQ(record.find_counts(2)->delivery_count, 3u);
    EXPECT_FALSE(record.find_counts(9));
    record.apply(Lsn(2), settled(2));
    EXPECT_FALSE(record.find_counts(2));
}

/// Applies the lease in the form that it has in a commit.
void lease(QueueRecord& record, storage::Seq seq, const MessageLease& lease) {
    record.apply(Lsn(1), CountsEntry{kQueue, seq, 1, 0});
    for (const auto& [part, high, low] : LeaseRecord::parts_of(seq, lease))
        record.apply(Lsn(1), CountsEntry{kQueue, part, high, low});
}

TEST(QueueRecord, ALeaseGoesWithItsMessage) {
    constexpr MessageLease kLease{1'766'570'000'123, 0xfedc'ba98'7654'3210};
    QueueRecord record;
    record.apply(Lsn(1), messages(1, 2));
    for (const storage::Seq seq : {1, 2, 3}) lease(record, seq, kLease);
    ASSERT_TRUE(record.leases().find(2));
    EXPECT_EQ(*record.leases().find(2), kLease);
    EXPECT_FALSE(record.leases().find(3));
    EXPECT_EQ(record.find_counts(2)->delivery_count, 1u);
    EXPECT_EQ(record.next_seq(), 3u);
    record.apply(Lsn(2), settled(2));
    EXPECT_EQ(record.leases().all().size(), 1u);
}

TEST(QueueRecord, LeasesThatOutlivedTheirMessagesAreForgotten) {
    QueueRecord record;
    record.apply(Lsn(1), messages(1, 2));
    lease(record, 1, {5, 6});
    QueueState state = record.state(kQueue);
    EXPECT_TRUE(std::ranges::is_sorted(state.counts, {}, &QueueState::Counts::seq));
    // A version without leases leaves this state when it settles the message.
    std::erase_if(state.counts, [](const QueueState::Counts& one) { return one.seq == 1; });
    EXPECT_TRUE(QueueRecord(state, Lsn(2)).leases().all().empty());
}

TEST(QueueRecord, ASnapshotOfItGivesItBack) {
    QueueRecord record;
    record.apply(Lsn(1), messages(1, 9));
    record.apply(Lsn(1), CountsEntry{kQueue, 5, 3, 1});
    lease(record, 6, {7, 8});
    record.apply(Lsn(2), settled(1, 2));
    record.apply(Lsn(2), settled(7));
    record.apply(Lsn(2), left(6));
    const QueueState state = record.state(kQueue);
    EXPECT_TRUE(QueueRecord(state, Lsn(2)).state(kQueue) == state);
}

}  // namespace
}  // namespace lvt::broker
