// ChunkDb::sweep() frees what is dead, and leaves live tables alone.

#include "protocol/base/random.h"
#include "storage/rocksdb/chunk.h"
#include "storage/rocksdb/chunk_db.h"
#include "tests/storage/faulty_fs.h"
#include "tests/storage/rocks_files.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace lvt::storage {
namespace {

class TableSweeperTest : public testing::Test {
protected:
    using Space = ChunkDb::Space;
    static constexpr Seq kCount = 100;
    static constexpr std::size_t kSize = 20'000;
    static constexpr QueueUid kFirst{1};
    static constexpr QueueUid kSecond{2};

    TableSweeperTest() {
        EXPECT_TRUE(fs_.make_directory("/store").has_value());
        reopen();
    }

    void reopen() {
        db_.reset();
        ChunkDb::Options options;
        options.dir = "/store";
        options.compacts_itself = false;
        options.file_system = rocks_files_on(fs_);
        options.free_bytes = [this](bool) {
            return fs_.free_bytes_within("/store", limit_).value();
        };
        db_ = ChunkDb::open(options).value();
    }
    /// Writes one table, with chunks of two messages whose seqs are `step` apart.
    void write_chunks(QueueUid queue, Seq first, Seq step = 1) {
        ChunkDb::Batch batch;
        for (Seq seq = first; seq < first + kCount * step; seq += 2 * step) {
            ChunkBuilder chunk;
            chunk.add({seq, {}, random_.bytes(kSize)});
            chunk.add({seq + step, {}, random_.bytes(kSize)});
            batch.put(Space::messages, chunk_key(queue, {}, seq), chunk.take());
        }
        store(batch);
    }
    /// Writes one table of bodies, which belong to the two lists of queues in turn.
    void write_bodies(const std::vector<QueueUid>& odd, const std::vector<QueueUid>& even) {
        ChunkDb::Batch batch;
        for (Seq seq = 1; seq <= kCount; ++seq) {
            std::vector<Target> targets;
            for (const QueueUid queue : seq % 2 == 1 ? odd : even) targets.push_back({queue, seq});
            const Bytes part = encode_body_part(targets, random_.bytes(kSize));
            batch.put(Space::bodies, body_key({BodyRef::Source::pieces, seq, 0}), part);
        }
        store(batch);
    }
    /// Writes one table with a chunk for each of `count` messages, and returns its size.
    std::uint64_t write_table(QueueUid queue, Seq count, const Bytes& content) {
        const std::uint64_t before = table_bytes();
        ChunkDb::Batch batch;
        for (; count > 0; --count) {
            ChunkBuilder chunk;
            chunk.add({++last_seq_, {}, content});
            batch.put(Space::messages, chunk_key(queue, {}, last_seq_), chunk.take());
        }
        store(batch);
        return table_bytes() - before;
    }
    /// Writes such messages until flushes do as `compress` says. Returns false if they never do.
    bool write_until_flushes(bool compress, const Bytes& content) {
        for (int table = 0; table < 40; ++table) {
            write_table(kSecond, 400, content);
            if ((write_table(kSecond, 1, Bytes(kSize, 'x')) < kSize) == compress) return true;
        }
        return false;
    }
    std::uint64_t table_bytes() {
        std::uint64_t bytes = 0;
        for (const Path& table : db_->tables()) bytes += fs_.content(table).size();
        return bytes;
    }
    void store(const ChunkDb::Batch& batch) {
        ASSERT_TRUE(db_->write(batch).has_value());
        ASSERT_TRUE(db_->flush().has_value());
    }
    /// Sweeps with these states, and returns the size of the tables that this has written.
    std::uint64_t sweep(const std::vector<QueueState>& queues, bool is_thorough = false) {
        const std::vector<Path> before = db_->tables();
        db_->set_live(std::make_shared<LiveIndex>(queues));
        EXPECT_TRUE(db_->sweep(is_thorough).value());
        std::uint64_t written = 0;
        for (const Path& table : db_->tables())
            if (std::ranges::count(before, table) == 0) written += fs_.content(table).size();
        return written;
    }
    std::size_t entries(Space space) const {
        std::size_t count = 0;
        const auto cursor = db_->scan(space, {}, {});
        for (cursor->seek({}); cursor->valid(); cursor->next()) ++count;
        return count;
    }

    FaultyFs fs_;
    /// This stands for `store.volume_size`.
    std::uint64_t limit_ = 0;
    SeededRandom random_{1};
    Seq last_seq_ = 0;
    std::unique_ptr<ChunkDb> db_;
};

TEST_F(TableSweeperTest, FlushesCompressWhileThatPaysAndARewriteAlways) {
    const Bytes plain(kSize, 'x');
    const std::uint64_t compressed = write_table(kFirst, kCount, plain);
    EXPECT_LT(compressed, kCount * kSize / 10);
    ASSERT_TRUE(write_until_flushes(false, random_.bytes(kSize)));

    const QueueState first{.queue = kFirst, .floor = kCount - 5};
    const QueueState second{.queue = kSecond, .floor = last_seq_ + 1};
    const std::uint64_t rewritten = sweep({first, second});
    EXPECT_GT(rewritten, 0u);
    EXPECT_LT(rewritten, compressed);

    EXPECT_TRUE(write_until_flushes(true, plain));
}

TEST_F(TableSweeperTest, ADrainedQueueCostsItsNeighbourNothing) {
    write_chunks(kFirst, 1);
    write_chunks(kSecond, 1);
    write_chunks(kFirst, 1 + kCount);
    EXPECT_EQ(sweep({{.queue = kFirst}, {.queue = kSecond, .floor = 1 + kCount}}), 0u);
    EXPECT_EQ(entries(Space::messages), kCount);
}

TEST_F(TableSweeperTest, ASlowConsumerCausesFewWritesPerFreedByte) {
    write_chunks(kFirst, 1);
    ASSERT_TRUE(db_->compact(Space::messages, {}, {}).has_value());
    std::uint64_t written = 0;
    for (Seq floor = 1; floor <= 1 + kCount; ++floor) {
        written += sweep({{.queue = kFirst, .floor = floor}});
        EXPECT_LE(entries(Space::messages), 2 + (1 + kCount - floor));
        EXPECT_GE(2 * entries(Space::messages), 1 + kCount - floor);
    }
    EXPECT_EQ(entries(Space::messages), 0u);
    EXPECT_LT(written, 4 * kCount * kSize);
}

TEST_F(TableSweeperTest, SpaceBehindAnUnsettledMessageIsFreedAfterARestart) {
    write_chunks(kFirst, 1);
    reopen();
    sweep({{.queue = kFirst, .settled = {{3, 80}}}});
    EXPECT_EQ(entries(Space::messages), (kCount - 80) / 2);
}

TEST_F(TableSweeperTest, OnlyAThoroughSweepFreesASmallShare) {
    write_chunks(kFirst, 1);
    const QueueState state{.queue = kFirst, .floor = 1 + kCount / 8};
    EXPECT_EQ(sweep({state}), 0u);
    EXPECT_GT(sweep({state}, true), 0u);
    EXPECT_EQ(sweep({state}, true), 0u);
}

TEST_F(TableSweeperTest, ATableWhoseChunksAllHaveALiveMessageIsNotRewritten) {
    write_chunks(kFirst, 1);
    QueueState state{.queue = kFirst};
    for (Seq seq = 2; seq <= kCount; seq += 2) state.settled.push_back({seq, 1});
    EXPECT_EQ(sweep({state}), 0u);
    EXPECT_EQ(entries(Space::messages), kCount / 2);
}

TEST_F(TableSweeperTest, AConsumedPriorityIsFreedAlthoughItsSeqsLieBetweenLiveOnes) {
    write_chunks(kFirst, 2, 2);
    QueueState state{.queue = kFirst};
    for (Seq seq = 2; seq <= 2 * kCount; seq += 2) state.settled.push_back({seq, 1});
    sweep({state});
    EXPECT_EQ(entries(Space::messages), 0u);
}

TEST_F(TableSweeperTest, BodiesThatAlternateWithLiveOnesAreFreed) {
    write_bodies({kFirst}, {kSecond});
    EXPECT_EQ(sweep({{.queue = kFirst}, {.queue = kSecond}}), 0u);
    sweep({{.queue = kFirst, .floor = 1 + kCount}, {.queue = kSecond}});
    EXPECT_EQ(entries(Space::bodies), kCount / 2);
}

TEST_F(TableSweeperTest, ASharedBodyStaysForItsLastQueueAlthoughAnotherIsForgotten) {
    write_bodies({kFirst, kSecond}, {kSecond, kFirst});
    EXPECT_EQ(sweep({{.queue = kSecond}}), 0u);
    EXPECT_EQ(entries(Space::bodies), kCount);
    sweep({{.queue = kSecond, .floor = 1 + kCount}});
    EXPECT_EQ(entries(Space::bodies), 0u);
}

TEST_F(TableSweeperTest, SmallTablesDoNotPileUpWithoutCompactions) {
    fs_.set_capacity(1 << 30);
    for (Seq seq = 1; seq <= kCount; ++seq) {
        ChunkBuilder chunk;
        chunk.add({seq, {}, "small"});
        ChunkDb::Batch batch;
        batch.put(Space::messages, chunk_key(kFirst, {}, seq), chunk.take());
        store(batch);
    }
    sweep({{.queue = kFirst}});
    EXPECT_LE(db_->tables().size(), 8u);
    reopen();
    EXPECT_EQ(entries(Space::messages), kCount);
}

TEST_F(TableSweeperTest, ARewriteThatWouldNeedMoreThanItFreesWaitsForSpace) {
    write_chunks(kFirst, 1);
    fs_.set_capacity(fs_.used_bytes() + kSize);
    const QueueState state{.queue = kFirst, .floor = 1 + kCount / 8};
    EXPECT_EQ(sweep({state}, true), 0u);
    fs_.set_capacity(1 << 30);
    EXPECT_GT(sweep({state}, true), 0u);
}

TEST_F(TableSweeperTest, ARewriteStaysWithinTheStatedSizeOfALargerVolume) {
    write_chunks(kFirst, 1);
    limit_ = kSize;
    const QueueState state{.queue = kFirst, .floor = 1 + kCount / 8};
    EXPECT_EQ(sweep({state}, true), 0u);
    limit_ = 1 << 30;
    EXPECT_GT(sweep({state}, true), 0u);
}

TEST_F(TableSweeperTest, ARewriteWithoutSpaceLosesNothingAndSucceedsLater) {
    write_chunks(kFirst, 1);
    fs_.set_capacity(fs_.used_bytes() + kSize);
    const std::vector<QueueState> most{{.queue = kFirst, .floor = 1 + kCount * 3 / 5}};
    db_->set_live(std::make_shared<LiveIndex>(most));
    const Result<bool> refused = db_->sweep(false);
    ASSERT_TRUE(refused.has_error());
    EXPECT_EQ(refused.error().kind, ErrorKind::no_space);
    EXPECT_EQ(entries(Space::messages), kCount / 2);
    fs_.set_capacity(1 << 30);
    sweep(most);
    write_chunks(kFirst, 1 + kCount);
    reopen();
    EXPECT_EQ(entries(Space::messages), kCount / 5 + kCount / 2);
}

}  // namespace
}  // namespace lvt::storage
