// ChunkDb on a disk that is full at the worst moments.

#include "storage/rocksdb/chunk_db.h"

#include "storage/store/cold_reader.h"
#include "tests/storage/faulty_fs.h"
#include "tests/storage/rocks_files.h"

#include <gtest/gtest.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <future>
#include <mutex>
#include <ranges>

namespace lvt::storage {
namespace {

/// Without compression.
constexpr auto kSpace = ChunkDb::Space::bodies;

Bytes key_of(std::uint64_t number) { return "key" + std::to_string(number); }

/// Fails directory syncs for lack of space while `full` is set, as btrfs and NFS can.
class FullDirectories final : public rocksdb::FileSystemWrapper {
public:
    using FileSystemWrapper::FileSystemWrapper;
    const char* Name() const override { return "leveret.full_directories"; }
    rocksdb::IOStatus NewDirectory(
        const std::string&, const rocksdb::IOOptions&, std::unique_ptr<rocksdb::FSDirectory>* out,
        rocksdb::IODebugContext*) override {
        *out = std::make_unique<Directory>(full);
        return rocksdb::IOStatus::OK();
    }

    std::atomic<bool> full{false};

private:
    class Directory final : public rocksdb::FSDirectory {
    public:
        explicit Directory(const std::atomic<bool>& full) : full_(full) {}
        rocksdb::IOStatus Fsync(const rocksdb::IOOptions&, rocksdb::IODebugContext*) override {
            return full_ ? rocksdb::IOStatus::NoSpace("sync") : rocksdb::IOStatus::OK();
        }

    private:
        const std::atomic<bool>& full_;
    };
};

class ChunkDbTest : public testing::Test {
protected:
    ChunkDbTest() {
        EXPECT_TRUE(fs.make_directory("/store").has_value());
        options.dir = "/store";
        options.compacts_itself = false;
        options.on_error = [this](const Error& error) { on_error(error); };
        // The test that wants a full disk gives it back when somebody waits.
        options.wait_for_room = [this](const std::string&, const std::function<bool()>& try_again) {
            ++waits;
            fs.set_capacity(kPlenty);
            return try_again();
        };
    }

    void open() {
        db.reset();
        options.file_system = rocks_files_on(fs, on_create);
        Result<std::unique_ptr<ChunkDb>> opened = ChunkDb::open(options);
        ASSERT_TRUE(opened.has_value()) << opened.error().message;
        db = std::move(*opened);
    }
    void on_error(const Error& error) const {
        EXPECT_TRUE(powerless || error.kind == ErrorKind::no_space) << error.message;
    }
    void write(std::uint64_t number, std::size_t bytes) {
        ChunkDb::Batch batch;
        batch.put(kSpace, key_of(number), Bytes(bytes, 'x'));
        const Result<void> written = db->write(batch);
        ASSERT_TRUE(written.has_value()) << written.error().message;
    }
    void flush() {
        const Result<void> flushed = db->flush();
        ASSERT_TRUE(flushed.has_value()) << flushed.error().message;
    }
    bool has(std::uint64_t number) {
        const auto found = db->get(kSpace, key_of(number));
        return found.has_value() && found->has_value();
    }
    /// And with it all that is not synced.
    void lose_power() {
        powerless = true;
        fs.restart(FaultyFs::Survival::synced);
        db.reset();
        powerless = false;
        open();
    }

    static constexpr std::uint64_t kPlenty = 1 << 30;

    FaultyFs fs;
    std::function<void(const Path&)> on_create;
    ChunkDb::Options options;
    std::atomic<int> waits{0};
    std::atomic<bool> powerless{false};
    std::unique_ptr<ChunkDb> db;
};

}  // namespace

TEST_F(ChunkDbTest, AMessageThatWasStoredTwiceIsReadOnce) {
    open();
    const QueueUid queue{1};
    StoredLanes lanes;
    ChunkDb::Batch batch;
    for (const LaneKey lane : {LaneKey{0, false}, LaneKey{0, true}}) {
        for (const Seq seq : {1, 2}) {
            ChunkBuilder chunk;
            chunk.add({seq, {}, "content"});
            batch.put(ChunkDb::Space::messages, chunk_key(queue, lane, seq), chunk.take());
            lanes.raise(lane, seq);
        }
    }
    ASSERT_TRUE(db->write(batch).has_value());
    const auto live = [] { return std::make_shared<const LiveIndex>(); };
    ColdReader reader;
    EXPECT_EQ(reader.read(*db, lanes, {queue, 1, 3, 1}, live).value().covered, Seq{2});
    EXPECT_EQ(reader.read(*db, lanes, {queue, 1, 3, 1000}, live).value().messages.size(), 2u);
}

class ColdReaderTest : public ChunkDbTest {
protected:
    void SetUp() override { open(); }

    /// Stores each message in a chunk of its own.
    void store(LaneKey lane, std::initializer_list<Seq> seqs) {
        ChunkDb::Batch batch;
        for (const Seq seq : seqs) {
            ChunkBuilder chunk;
            chunk.add({seq, {}, "content"});
            batch.put(ChunkDb::Space::messages, chunk_key(kQueue, lane, seq), chunk.take());
            lanes.raise(lane, seq);
        }
        ASSERT_TRUE(db->write(batch).has_value());
    }
    /// Returns the seqs that a read of about this size finds.
    std::vector<Seq> read(Seq from, std::size_t bytes_max, std::uint8_t priority_min = 0) {
        ColdRead request{kQueue, from, 100, bytes_max};
        request.priority_min = priority_min;
        const auto live = [] { return std::make_shared<const LiveIndex>(); };
        const ColdBatch batch = reader.read(*db, lanes, request, live).value();
        return batch.messages | std::views::transform(&StoredMessage::seq) |
               std::ranges::to<std::vector>();
    }

    static constexpr QueueUid kQueue{1};
    StoredLanes lanes;
    ColdReader reader;
};

TEST_F(ColdReaderTest, AReadTakesOverTheCursorsOfTheOneThatItContinues) {
    store({}, {1, 2, 3});
    EXPECT_EQ(read(1, 1), std::vector<Seq>{1});
    EXPECT_TRUE(reader.has_cursors());
    EXPECT_EQ(read(2, 1000), (std::vector<Seq>{2, 3}));
    EXPECT_FALSE(reader.has_cursors());
}

TEST_F(ColdReaderTest, AReadWithAnotherStartOrOtherPrioritiesOpensItsOwnCursors) {
    store({1}, {1, 3});
    store({2}, {2, 4});
    EXPECT_EQ(read(1, 1), std::vector<Seq>{1});
    EXPECT_EQ(read(1, 1000), (std::vector<Seq>{1, 2, 3, 4}));
    EXPECT_EQ(read(2, 1000, 2), (std::vector<Seq>{2, 4}));
}

TEST_F(ColdReaderTest, AContinuedReadFindsWhatWasWrittenMeanwhile) {
    const LaneKey late{0, true};
    store(late, {1, 2, 4});
    EXPECT_EQ(read(1, 1), std::vector<Seq>{1});
    store(late, {3});
    EXPECT_EQ(read(2, 1000), (std::vector<Seq>{2, 3, 4}));
}

TEST_F(ColdReaderTest, AReadFindsAllOfALaneThatIsSpreadOverManyTables) {
    std::vector<Seq> all;
    for (Seq first = 1; first < 90; first += 4) {
        ChunkBuilder chunk;
        for (const Seq seq : {first, first + 2}) chunk.add({all.emplace_back(seq), {}, "content"});
        ChunkDb::Batch batch;
        batch.put(ChunkDb::Space::messages, chunk_key(kQueue, {}, first), chunk.take());
        ASSERT_TRUE(db->write(batch).has_value());
        lanes.raise({}, first + 2);
        flush();
    }
    EXPECT_TRUE(db->scan_lane(kQueue, {}, 1).end.has_value());
    for (Seq from = 1; from < 95; ++from) {
        std::erase(all, from - 1);
        EXPECT_EQ(read(from, 1000), all) << from;
    }
}

TEST_F(ColdReaderTest, CursorsAreOutdatedOnceTheirTablesAreReplaced) {
    store({}, {1, 2, 3});
    flush();
    read(1, 1);
    reader.close_outdated_cursors(*db);
    EXPECT_TRUE(reader.has_cursors());
    ASSERT_TRUE(db->compact(ChunkDb::Space::messages, {}, {}).has_value());
    reader.close_outdated_cursors(*db);
    EXPECT_FALSE(reader.has_cursors());
}

/// RocksDB 7.8 remembers the compaction's error otherwise, and the flush is neither installed nor taken back: whoever flushes next waits for ever.
TEST_F(ChunkDbTest, AFlushGoesOnBesideACompactionThatFindsNoRoom) {
    std::atomic<int> tables{-1000};
    std::promise<void> flush_began;
    std::promise<void> flush_goes_on;
    std::promise<void> options_written;
    std::promise<void> compaction_failed;
    std::once_flag first_failure;
    on_create = [&](const Path& path) {
        if (path.extension() != ".sst") return;
        const int number = ++tables;
        if (number == 1) {
            flush_began.set_value();
            flush_goes_on.get_future().wait();
        }
        if (number == 2) {
            // A write of the options that met the full disk would get the room back.
            options_written.get_future().wait();
            fs.set_capacity(fs.used_bytes());
        }
    };
    options.memtable_bytes = 24 << 20;
    options.on_error = [&](const Error& error) {
        on_error(error);
        std::call_once(first_failure, [&] { compaction_failed.set_value(); });
    };
    open();
    // They overlap, so that they cannot just be moved.
    for (int table = 0; table < 5; ++table) {
        write(0, 1000);
        write(9, 1000);
        flush();
    }
    tables = 0;
    std::uint64_t number = 10;
    // These writes fill only the first memtable. More could stall behind its waiting flush.
    while (number < 22) write(number++, 1 << 20);
    flush_began.get_future().wait();
    db->let_compact_itself(true);
    options_written.set_value();
    compaction_failed.get_future().wait();
    fs.set_capacity(kPlenty);
    flush_goes_on.set_value();
    flush();
    lose_power();
    for (std::uint64_t i = 10; i < number; ++i) EXPECT_TRUE(has(i)) << i;
    // RocksDB's threads use the local variables.
    db.reset();
}

/// Wherever the room ends: in a table, in the manifest, or before one of them is made.
TEST_F(ChunkDbTest, AFlushWaitsForRoomAndIsDurableWhenItAnswers) {
    open();
    std::uint64_t number = 0;
    for (std::uint64_t room = 0; room < 6000; room += 150) {
        SCOPED_TRACE(room);
        write(number++, 2000);
        fs.set_capacity(fs.used_bytes() + room);
        flush();
        // RocksDB has met a full disk by now, and has to keep its word nevertheless.
        write(number++, 2000);
        flush();
        lose_power();
        for (std::uint64_t i = 0; i < number; ++i) ASSERT_TRUE(has(i)) << i;
    }
    EXPECT_GT(waits, 10);
}

/// A directory sync cannot wait for space, so RocksDB learns of this failure.
TEST_F(ChunkDbTest, AFlushThatFailsForLackOfSpaceIsFinal) {
    const auto files = std::make_shared<FullDirectories>(rocks_files_on(fs));
    std::atomic<int> final_errors{0};
    options.file_system = files;
    options.on_error = [&](const Error& error) { final_errors += error.kind == ErrorKind::io; };
    db = ChunkDb::open(options).value();
    write(1, 1000);
    files->full = true;
    EXPECT_TRUE(db->flush().has_error());
    files->full = false;
    // RocksDB's own recovery would start at once, and make one of these flushes succeed.
    for (int i = 0; i < 1000; ++i) ASSERT_TRUE(db->flush().has_error()) << i;
    db.reset();
    EXPECT_GT(final_errors, 0);
}

TEST_F(ChunkDbTest, TheManifestStaysSmallEvenOnAFullDisk) {
    options.manifest_bytes_max = 2000;
    on_create = [this](const Path& path) {
        if (waits == 0 && db && path.filename().string().starts_with("MANIFEST-"))
            fs.set_capacity(fs.used_bytes());
    };
    open();
    for (std::uint64_t number = 0; number < 50; ++number) {
        write(number, 10);
        write(0, 10);
        flush();
        ASSERT_TRUE(db->compact(kSpace, {}, {}).has_value());
    }
    EXPECT_GT(waits, 0);
    std::uint64_t bytes = 0;
    const auto measure = [&bytes](const ChunkDb::Files& files) -> Result<void> {
        bytes = files.manifest_bytes;
        return {};
    };
    ASSERT_TRUE(db->with_files(measure).has_value());
    EXPECT_LT(bytes, 2 * options.manifest_bytes_max);
    lose_power();
    for (std::uint64_t number = 0; number < 50; ++number) EXPECT_TRUE(has(number)) << number;
}

TEST_F(ChunkDbTest, ACompactionWithoutRoomGivesBackWhatItHasTakenAndIsTriedAgain) {
    open();
    for (std::uint64_t number = 0; number < 4; ++number) {
        write(number, 100'000);
        write(9, 100'000);
        flush();
    }
    fs.set_capacity(fs.used_bytes() + 150'000);
    const Result<void> refused = db->compact(kSpace, {}, {});
    ASSERT_TRUE(refused.has_error());
    EXPECT_EQ(refused.error().kind, ErrorKind::no_space) << refused.error().message;
    write(10, 100'000);
    flush();
    EXPECT_EQ(waits, 0);
    fs.set_capacity(kPlenty);
    ASSERT_TRUE(db->compact(kSpace, {}, {}).has_value());
    lose_power();
    for (std::uint64_t number = 0; number < 4; ++number) EXPECT_TRUE(has(number)) << number;
    EXPECT_TRUE(has(10));
}

}  // namespace lvt::storage
