// Tests what reads from the journal return, and how many bytes they take from the disk.
#include "storage/journal/journal_reader.h"

#include "protocol/base/random.h"
#include "storage/journal/outline_feed.h"
#include "storage/journal/segment_log.h"
#include "tests/storage/faulty_fs.h"

#include <gtest/gtest.h>

#include <map>
#include <numeric>

namespace lvt::storage {
namespace {

/// Writes commits to a journal, and remembers their messages.
class IndexedJournal {
public:
    explicit IndexedJournal(std::size_t index_bytes = JournalIndex::kDefaultBudgetBytes)
        : reader(index_bytes) {
        EXPECT_TRUE(log_.open({}, {}).has_value());
        feed_.start();
    }

    /// Adds a message to the next commit. The pieces of a large one are lent.
    void add(const std::vector<std::uint64_t>& queues, std::size_t size) {
        std::vector<Target> targets;
        const Bytes bytes = random_.bytes(size);
        ByteView content;
        for (const std::uint64_t queue : queues) {
            const Seq seq = contents_[queue].size() + 1;
            content = contents_[queue][seq] = bytes;
            targets.push_back({QueueUid{queue}, seq});
        }
        if (size <= kPieceBytes) return record.message(targets, {}, content, {});
        const std::uint64_t body_id = random_.next() | 1;
        for (std::uint32_t part = 0; part < pieces_of(size); ++part) {
            const ByteView piece = content.substr(part * kPieceBytes, kPieceBytes);
            record.lend_piece(targets, body_id, part, piece.substr(0, 1), piece.substr(1));
        }
        record.message_in_pieces(targets, {}, body_id, size);
    }

    /// Without an outline, the reader must index the commit from the disk.
    void commit(bool with_outline = true) {
        const SegmentLog::Commit one{Lsn{last_.value() + 1}, record.take_spread(nullptr)};
        EXPECT_TRUE(log_.write({&one, 1}, std::exchange(last_, one.lsn)).has_value());
        EXPECT_TRUE(feed_.take(Lsn{last_.value() - 1}).empty());
        const CommitOutline outline = feed_.take(last_).at(0);
        if (!with_outline) return;
        EXPECT_TRUE(reader.follow(sources_, outline).has_value());
    }

    Result<ColdBatch> read(std::uint64_t queue, Seq from, std::size_t bytes_max) {
        LVT_TRY(reader.follow(sources_, last_));
        const Seq end = contents_[queue].size() + 1;
        return reader.read(sources_, {QueueUid{queue}, from, end, bytes_max}, {});
    }

    /// Checks the messages from `seq` on, and returns the bytes read per byte of their contents.
    double replay(std::uint64_t queue, std::size_t bytes_max, Seq seq = 1) {
        const std::uint64_t before = fs.read_bytes();
        double bytes = 0;
        while (seq <= contents_[queue].size() && !testing::Test::HasFailure()) {
            const ColdBatch batch = read(queue, seq, bytes_max).value();
            EXPECT_FALSE(batch.messages.empty());
            for (const StoredMessage& message : batch.messages) {
                EXPECT_EQ(message.seq, seq);
                EXPECT_TRUE(ByteView(message.content) == contents_[queue].at(seq++));
                bytes += message.content.size();
            }
            EXPECT_EQ(batch.covered, seq);
        }
        return (fs.read_bytes() - before) / std::max(bytes, 1.0);
    }

    FaultyFs fs;
    RecordWriter record;
    JournalReader reader;

private:
    OutlineFeed feed_{[] {}};
    SegmentLog log_{
        fs,
        {.dir = "/journal",
         .segment_bytes = 256 * 1024,
         .checksum = std::bind_front(&OutlineFeed::add, &feed_)}};
    JournalReader::Sources sources_{
        [this](Lsn after, Lsn last, const auto& visit) { return log_.read(after, last, visit); },
        [this](auto slices, const auto& visit) { return log_.read(slices, visit); },
        {}};
    SeededRandom random_{1};
    std::map<std::uint64_t, std::map<Seq, Bytes>> contents_;
    Lsn last_;
};

TEST(JournalReader, ReadsEachByteOnceHoweverManyQueuesAlternate) {
    for (const std::uint64_t queues : {1, 10, 100}) {
        IndexedJournal journal;
        for (std::uint64_t i = 1; i <= 1000; ++i) {
            journal.add({i % queues + 1}, 1024);
            if (i % 200 == 0) journal.commit();
        }
        EXPECT_LT(journal.replay(1, 1 << 20), 1.1) << queues;
        EXPECT_LT(journal.replay(1, 16 << 10), 1.1) << queues;
        EXPECT_FALSE(journal.reader.wasted_more_than(0));
    }
}

TEST(JournalReader, ReadsEachPieceOnce) {
    IndexedJournal journal;
    for (int i = 0; i < 3; ++i) journal.add({1}, 2 * kPieceBytes + 1);
    journal.commit();
    EXPECT_LT(journal.replay(1, 1000), 1.01);
}

TEST(JournalReader, ReadsACommitWithRepeatedMessagesOnce) {
    IndexedJournal journal;
    for (int i = 0; i < 100; ++i) journal.add({1}, 1000);
    const RecordWriter repeated = journal.record;
    journal.commit();
    journal.record = repeated;
    journal.commit();
    EXPECT_LT(journal.replay(1, 1 << 20), 3);
}

TEST(JournalReader, AWideFanOutHasFewRuns) {
    for (const bool varies : {false, true}) {
        IndexedJournal journal;
        for (int i = 0; i < 30; ++i) {
            std::vector<std::uint64_t> queues(1500);
            std::iota(queues.begin(), queues.end(), varies ? 1 + i % 2 : 1);
            journal.add(queues, 8);
        }
        const Bytes payload = RecordWriter(journal.record).take();
        const std::size_t runs = outline_of({Lsn{1}, 0, payload}).value().runs.size();
        EXPECT_LE(runs, varies ? OutlineBuilder::kExactRunsMax + 3000 : 1500);
        journal.commit();
        for (const std::uint64_t queue : {1, 700}) journal.replay(queue, 100'000);
    }
}

TEST(JournalReader, ReportsDamageInASlice) {
    for (const Damage damage : kDamages) {
        SCOPED_TRACE(damage);
        IndexedJournal journal;
        journal.add({1}, 5000);
        journal.add({2}, 1000);
        journal.commit();
        journal.fs.damage(damage, "/journal/segment-1", 500);
        EXPECT_EQ(journal.read(1, 1, 1).error().kind, ErrorKind::corrupt);
        EXPECT_TRUE(journal.read(2, 1, 1).has_value());
        const auto file = journal.fs.open("/journal/segment-1", OpenMode::existing);
        ASSERT_TRUE((*file)->truncate(5500).has_value());
        EXPECT_EQ(journal.read(2, 1, 1).error().kind, ErrorKind::corrupt);
    }
}

TEST(JournalReader, ReturnsTheSameWithAnyBudgetAndMixOfEntries) {
    Spread group(Bytes("head"));
    for (int i = 0; i < 2; ++i) group.append(Bytes(kLentBytesMin, 'g'));
    group.own() += "tail";
    for (std::uint64_t seed = 0; seed < 12; ++seed) {
        SCOPED_TRACE(seed);
        SeededRandom random(seed);
        IndexedJournal journal(seed * 1000);
        std::vector<std::uint64_t> queues{1};
        for (int i = 0; i < 300; ++i) {
            if (random.next() % 4 == 0) queues = {1 + random.next() % 3};
            if (random.next() % 8 == 0 && queues.size() == 1) queues.push_back(4);
            if (random.next() % 20 == 0) journal.record.delivering(QueueUid{1});
            if (random.next() % 50 == 0) journal.record.lend_group(1, group);
            const std::size_t base = random.next() % 150 == 0 ? kPieceBytes : 0;
            journal.add(queues, base + random.next() % 3000);
            if (random.next() % 8 == 0) journal.commit(random.next() % 3 != 0);
        }
        journal.commit(false);
        for (std::uint64_t queue = 1; queue <= 4; ++queue)
            journal.replay(queue, std::size_t{1} << random.next() % 20, 1 + random.next() % 20);
    }
}

}  // namespace
}  // namespace lvt::storage
