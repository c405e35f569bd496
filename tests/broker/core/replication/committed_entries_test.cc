// Tests which parts of a shard's log go into a node's commits.
#include "broker/core/replication/committed_entries.h"

#include "broker/core/commit/queue_log.h"
#include "broker/core/message/message_codec.h"
#include "broker/core/topology/topology.h"

#include <gtest/gtest.h>

#include <deque>
#include <functional>

namespace lvt::broker {
namespace {

using cluster::LogIndex;

const storage::QueueUid kReplicatedQueue{7};
constexpr Milliseconds kDeferral{200};

class CommittedEntriesTest : public testing::Test {
protected:
    /// Adds an entry with persistent messages that have these seqs.
    void publish(storage::SeqRun run, bool has_pieces = false) {
        const MessagePtr message =
            MessageBuilder::build(pool, {"", "q", ByteView("\0\0", 2), 1, 0, true}, "m");
        Bytes prefix(kMessagePrefixBytes, 0);
        encode_message_prefix(*message, prefix.data());
        storage::RecordWriter record;
        for (storage::Seq seq = run.first; seq < run.end(); ++seq)
            record.message(
                std::vector{storage::Target{kReplicatedQueue, seq}},
                {},
                prefix,
                message->head_and_body());
        add(record, {MessagesEntry{kReplicatedQueue, run, 0, false}}, has_pieces);
    }
    void settle(storage::SeqRun run) {
        storage::RecordWriter record;
        record.settled(kReplicatedQueue, std::vector{run});
        add(record, {storage::SettledEntry{kReplicatedQueue, {run}}}, false);
    }
    /// Adds an entry with nothing but pieces. Without pieces it is a barrier or a membership
    /// change.
    void add_bare(bool has_pieces) {
        storage::RecordWriter record;
        record.piece(std::vector{storage::Target{kReplicatedQueue, 1}}, 1, 0, "", "piece");
        add(record, {}, has_pieces);
    }
    LogIndex write() { return entries.write_down_to(0); }
    /// Adds a barrier every 50 ms, and returns the last entry that has become due.
    LogIndex stay_busy(Milliseconds time) {
        LogIndex last;
        for (const Milliseconds end = now + time; now < end;) {
            now += Milliseconds(50);
            add_bare(false);
            last = std::max(last, entries.write_due(now));
            EXPECT_GT(entries.deadline(), now);
        }
        return last;
    }
    /// Returns how many messages the next commit stores, and how many it settles.
    std::pair<std::uint64_t, std::uint64_t> written() {
        std::vector<StoreRequest> requests;
        commits.build(requests, topology);
        std::uint64_t messages = 0;
        std::uint64_t settled = 0;
        for (StoreRequest& request : requests) {
            const Bytes payload = std::move(std::get<AppendRequest>(request).record).take().join();
            const auto counted =
                storage::for_each_entry(payload, [&](const storage::RecordEntry& entry) {
                    messages += std::holds_alternative<storage::MessageEntry>(entry);
                    if (const auto* const one = std::get_if<storage::SettledEntry>(&entry))
                        for (const storage::SeqRun& run : one->runs) settled += run.count;
                    return Result<void>();
                });
            EXPECT_TRUE(counted.has_value());
        }
        return {messages, settled};
    }

    Milliseconds now{0};
    cluster::Term term{1};
    MessagePool pool;
    Topology topology;
    CommitBuilder commits{true};
    CommittedEntries entries{
        [this](LogIndex index) -> ByteView { return log_.at(index); }, commits, kDeferral};

private:
    void add(storage::RecordWriter& record, std::vector<QueueLogEntry> said, bool has_pieces) {
        const LogIndex index{log_.size() + 1};
        log_[index] = record.take();
        entries.add(index, term, std::move(said), has_pieces, now);
    }

    std::map<LogIndex, Bytes> log_;
};

using Counts = std::pair<std::uint64_t, std::uint64_t>;

/// Begins a new log entry wherever a full one would be ended.
struct SplittingLog final : ShardLog {
    storage::RecordWriter& writer(cluster::NodeId) override { return entries.emplace_back(); }
    void add_pieces(cluster::NodeId, std::function<void(storage::RecordWriter&)>) override {}
    std::uint64_t new_body_id() override { return 1; }

    std::deque<storage::RecordWriter> entries;
};

TEST_F(CommittedEntriesTest, EveryPrefixOfTheLogHasTheDeduplicationIdsOfItsMessages) {
    const cluster::NodeId node{1};
    const cluster::NodeId shard{2};
    topology.set_node(node);
    for (const MetadataCommand& command : std::vector<MetadataCommand>{
             PutVhost{"/"},
             FoundShards{{{shard, {node}}}},
             PutQueue{"/", "q", kReplicatedQueue, true, false, false, {}, shard}})
        ASSERT_TRUE(topology.apply(command).has_value());
    topology.set_server(shard, node);
    Queue& queue = *topology.find_queue(kReplicatedQueue);
    const MessageParts parts{"", "q", ByteView("\0\0", 2), 1, 0, true};
    for (storage::Seq seq = 1; seq <= 3; ++seq) {
        Placement placement(commits);
        placement.add({kReplicatedQueue, seq});
        commits.add_message(MessageBuilder::build(pool, parts, "m"), placement, now);
        commits.add_deduplication_id(queue, {{seq, seq}, seq, 1}, seq - 1, now);
    }
    SplittingLog log;
    commits.take_replicated(topology, log);
    QueueRecord replica;
    for (storage::RecordWriter& entry : log.entries) {
        const auto changes = QueueLogReader().read_all(entry.take());
        for (const QueueLogEntry& change : changes.value()) replica.apply(storage::Lsn(1), change);
        EXPECT_EQ(replica.deduplication().ids().size(), replica.count());
    }
    EXPECT_EQ(replica.count(), 3u);
}

TEST_F(CommittedEntriesTest, WhatIsSettledMeanwhileIsNotWritten) {
    publish({1, 3});
    publish({4, 2});
    settle({1, 3});
    EXPECT_EQ(write(), LogIndex{3});
    // The three are settled twice: once in place of the messages, and once by the log's own entry.
    EXPECT_EQ(written(), (Counts{2, 6}));
    EXPECT_EQ(entries.deadline(), std::nullopt);
}

TEST_F(CommittedEntriesTest, OnlyTheUnsettledMessagesOfAnEntryAreWritten) {
    publish({1, 5});
    settle({1, 2});
    settle({4, 1});
    write();
    EXPECT_EQ(written(), (Counts{2, 6}));
}

TEST_F(CommittedEntriesTest, ASettledPlaceMayBeGivenAgain) {
    // The previous leader gave these seqs to messages that were never committed.
    settle({1, 3});
    publish({1, 3});
    write();
    EXPECT_EQ(written(), (Counts{3, 3}));
}

TEST_F(CommittedEntriesTest, PiecesAreAlwaysWritten) {
    publish({1, 1}, true);
    settle({1, 1});
    write();
    EXPECT_EQ(written(), (Counts{1, 1}));
}

TEST_F(CommittedEntriesTest, NamesNoPlaceAmidThePiecesOfAMessage) {
    settle({7, 1});
    add_bare(true);
    EXPECT_EQ(write(), LogIndex{1});
    add_bare(false);
    add_bare(true);
    EXPECT_EQ(write(), LogIndex{});
    EXPECT_EQ(entries.deadline(), std::nullopt);
    publish({1, 1});
    EXPECT_EQ(write(), LogIndex{5});
}

TEST_F(CommittedEntriesTest, ALaterTermEndsPiecesWithoutAMessage) {
    add_bare(true);
    term = cluster::Term{2};
    add_bare(false);
    EXPECT_EQ(write(), LogIndex{2});
}

TEST_F(CommittedEntriesTest, LaterEntriesWaitButStillSettleEarlierOnes) {
    publish({1, 2});
    now = Milliseconds(150);
    settle({1, 2});
    EXPECT_EQ(entries.write_due(now), LogIndex{});
    EXPECT_EQ(entries.write_due(kDeferral), LogIndex{1});
    EXPECT_EQ(written(), (Counts{0, 2}));
    EXPECT_EQ(entries.deadline(), now + kDeferral);
}

TEST_F(CommittedEntriesTest, ABusyShardWaitsForItsConsumers) {
    settle({1, 1});
    publish({2, 3});
    EXPECT_EQ(stay_busy(Milliseconds(1500)), LogIndex{1});
    settle({2, 3});
    EXPECT_GT(stay_busy(kDeferral / 2), LogIndex{2});
    EXPECT_EQ(written().first, 0u);
}

TEST_F(CommittedEntriesTest, TheWaitForConsumersIsLimited) {
    publish({1, 20});
    for (storage::Seq seq = 1; seq <= CommittedEntries::kIntervalsMax; ++seq) {
        settle({seq, 1});
        stay_busy(kDeferral);
    }
    EXPECT_EQ(written().first, 10u);
}

TEST_F(CommittedEntriesTest, AShardWithoutConsumersWaitsOneInterval) {
    publish({1, 3});
    stay_busy(kDeferral);
    EXPECT_EQ(written().first, 3u);
}

TEST_F(CommittedEntriesTest, AnIdleShardWaitsOneInterval) {
    publish({1, 3});
    settle({1, 1});
    EXPECT_EQ(entries.write_due(kDeferral), LogIndex{2});
    EXPECT_EQ(written().first, 2u);
}

TEST_F(CommittedEntriesTest, ALimitWritesNoMoreMessagesThanNecessary) {
    for (storage::Seq seq = 1; seq <= 4; ++seq) publish({seq, 1});
    settle({2, 1});
    EXPECT_EQ(entries.write_down_to(entries.bytes()), LogIndex{});
    EXPECT_EQ(entries.write_down_to(entries.bytes() - 1), LogIndex{2});
    EXPECT_EQ(written(), (Counts{1, 1}));
    write();
    EXPECT_EQ(entries.bytes(), 0u);
}

}  // namespace
}  // namespace lvt::broker
