// Tests which entries of a member's logs become commits.
#include "broker/core/replication/log_salvage.h"

#include "broker/core/api/metadata_command.h"
#include "broker/core/record/stream_record.h"
#include "broker/core/replication/shard_entry.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class LogSalvageTest : public testing::Test {
protected:
    static constexpr cluster::NodeId kShard{1001};
    static constexpr storage::QueueUid kSalvagedQueue{7};

    /// Stores entry `index` of the shard's log, which adds the message `index` and settles the one
    /// before it.
    void store_entry(std::uint64_t index, std::uint64_t term = 1, std::uint64_t definitions = 0) {
        storage::RecordWriter payload;
        payload.message(std::vector{storage::Target{kSalvagedQueue, index}}, {}, "m", {});
        payload.settled(kSalvagedQueue, std::vector{storage::SeqRun{index - 1, 1}});
        store_payload(index, term, make_shard_entry(payload.take(), {}, definitions));
    }
    void store_payload(std::uint64_t index, std::uint64_t term, Bytes data) {
        const cluster::Entry entry{
            cluster::Term{term}, cluster::EntryType::command, std::move(data)};
        cluster::LogRecordWriter log;
        log.entries(cluster::LogIndex{index}, std::vector{&entry});
        store_group(kShard.value(), log);
    }
    void store_snapshot(std::uint64_t index, std::uint64_t term) {
        cluster::Snapshot snapshot{cluster::LogIndex{index}, cluster::Term{term}};
        snapshot.configuration =
            cluster::Configuration({{cluster::NodeId{1}, cluster::Role::voter}});
        snapshot.configuration_index = cluster::LogIndex{1};
        cluster::LogRecordWriter log;
        log.snapshot(true, next(snapshot.index), snapshot);
        store_group(kShard.value(), log);
    }
    void store_group(std::uint64_t group, cluster::LogRecordWriter& log) {
        storage::RecordWriter record;
        record.group(group, log.take().join());
        journal.push_back(record.take());
    }
    void store_applied(std::uint64_t index) {
        storage::RecordWriter record;
        record.metadata(journal.size() + 1, encode_metadata(NoteApplied{0, kShard, 0, index, {}}));
        journal.push_back(record.take());
    }
    storage::Lsn last() const { return storage::Lsn{journal.size()}; }

    /// Returns the salvaged changes: "+2" adds message 2, "-1" settles message 1, and "c" is a
    /// count. A final "!" means that the log is short.
    std::string salvage(LogCut cut = {}) {
        LogSalvage logs(std::move(cut));
        for (std::size_t i = 0; i < journal.size(); ++i)
            EXPECT_TRUE(logs.on_commit(storage::Lsn{i + 1}, journal[i]).has_value());
        std::string out;
        const auto describe = [&](const storage::RecordEntry& entry) -> Result<void> {
            if (const auto* const message = std::get_if<storage::MessageEntry>(&entry))
                out += fmt::format("+{}", message->targets.at(0).seq);
            if (const auto* const settled = std::get_if<storage::SettledEntry>(&entry))
                out += fmt::format("-{}", settled->runs.at(0).first);
            if (std::holds_alternative<storage::CountsEntry>(entry)) out += "c";
            return {};
        };
        commits = logs.take_commits().value();
        for (const Bytes& commit : commits)
            EXPECT_TRUE(storage::for_each_entry(commit, describe).has_value());
        return logs.short_logs().empty() ? out : out + "!";
    }
    static LogIndexes up_to(std::uint64_t index) { return {{kShard, cluster::LogIndex{index}}}; }

    void SetUp() override {
        store_applied(1);
        store_entry(2);
    }

    std::vector<Bytes> journal;
    /// These are the commits of the last salvage.
    std::vector<Bytes> commits;
};

TEST_F(LogSalvageTest, TakesTheEntriesThatTheRecordsLack) {
    store_entry(3);
    store_entry(4);
    store_applied(2);
    EXPECT_EQ(salvage(), "+3-2+4-3");
}

TEST_F(LogSalvageTest, TakesOnlyWholeCommits) {
    const auto store_continued = [this](std::uint64_t index, std::uint64_t term) {
        storage::RecordWriter payload;
        payload.message(std::vector{storage::Target{kSalvagedQueue, index}}, {}, "m", {});
        store_payload(index, term, make_continued_shard_entry(payload.take(), 0));
    };
    store_continued(3, 1);
    EXPECT_EQ(salvage(), "+2-1");
    store_continued(4, 2);
    store_entry(5, 2);
    EXPECT_EQ(salvage(), "+2-1+4+5-4");
}

TEST_F(LogSalvageTest, ContinuesAfterAnInterruption) {
    store_entry(3);
    EXPECT_EQ(salvage(), "+2-1+3-2");
    journal.push_back(commits.front());
    EXPECT_EQ(salvage(), "+3-2");
}

TEST_F(LogSalvageTest, EntriesAfterTheCutSettleNothingAndEndAtTheirIndex) {
    const storage::Lsn cut = last();
    store_entry(3);
    store_entry(4);
    EXPECT_EQ(salvage({cut, up_to(3)}), "+2-1+3");
    EXPECT_EQ(salvage({cut, up_to(5)}), "+2-1+3+4!");
}

TEST_F(LogSalvageTest, AnEntryThatIsReplacedAfterTheCutSettlesNothing) {
    store_entry(3);
    const storage::Lsn cut = last();
    store_entry(2, 2);
    EXPECT_EQ(salvage({cut, up_to(2)}), "+2");
}

TEST_F(LogSalvageTest, ACheckpointAfterTheCutChangesNothing) {
    store_entry(3);
    const storage::Lsn cut = last();
    store_snapshot(2, 1);
    store_entry(3);
    EXPECT_EQ(salvage({cut, up_to(3)}), "+2-1+3-2");
}

TEST_F(LogSalvageTest, AnotherMembersSnapshotLeavesAGapUntilTheQueuesAreCopied) {
    store_snapshot(2, 2);
    store_entry(3, 2);
    EXPECT_EQ(salvage(), "!");
    store_applied(2);
    EXPECT_EQ(salvage(), "+3-2");
}

TEST_F(LogSalvageTest, ASnapshotOfTheSameTermKeepsTheEntriesBeforeIt) {
    const storage::Lsn cut = last();
    store_snapshot(5, 1);
    EXPECT_EQ(salvage({cut, up_to(2)}), "+2-1");
    EXPECT_EQ(salvage({cut, up_to(3)}), "+2-1!");
}

TEST_F(LogSalvageTest, AStreamOffsetAfterTheCutIsLeftOutLikeASettle) {
    std::vector<StreamRecord::Counts> parts;
    StreamRecord::append_parts(parts, StreamSegment{1, 2});
    StreamRecord::append_parts(parts, "reader", 1);
    storage::RecordWriter payload;
    for (const StreamRecord::Counts& part : parts)
        payload.counts(kSalvagedQueue, part.seq, part.delivery_count, part.return_count);
    const storage::Lsn cut = last();
    store_payload(3, 1, make_shard_entry(payload.take(), {}, 0));
    EXPECT_EQ(salvage(), "+2-1ccccc");
    EXPECT_EQ(salvage({cut}), "+2-1ccc");
}

TEST_F(LogSalvageTest, AnEntryWhoseDefinitionsAreMissingSettlesNothing) {
    store_entry(3, 1, 9);
    EXPECT_EQ(salvage(), "+2-1+3");
}

TEST_F(LogSalvageTest, LeavesQueuesAloneThatWereUsedWithoutTheLog) {
    storage::RecordWriter record;
    record.message(std::vector{storage::Target{kSalvagedQueue, 2}}, {}, "another", {});
    journal.push_back(record.take());
    EXPECT_EQ(salvage(), "");
}

TEST_F(LogSalvageTest, IgnoresTheLogsOfAnEarlierCluster) {
    cluster::LogRecordWriter blank;
    blank.reset();
    store_group(cluster::kMetadataGroup.value(), blank);
    EXPECT_EQ(salvage(), "");
}

}  // namespace
}  // namespace lvt::broker
