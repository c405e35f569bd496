// RocksStore on a disk that dies, lies or is full: its own files and RocksDB's on the same FaultyFs.
//
// LEVERET_SEED=n LEVERET_SEEDS=1 plays a disk again; LEVERET_SEEDS=500 is a soak.

#include "tests/storage/faulty_fs.h"
#include "tests/storage/rocks_files.h"
#include "tests/storage/rocks_life.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

namespace lvt::storage {
namespace {

using Survival = FaultyFs::Survival;

StoreOptions small_options() {
    StoreOptions options;
    options.dir = "/data";
    options.journal_bytes_max = 256 << 10;
    options.segment_bytes = 32 << 10;
    options.memtable_bytes = 8 << 20;
    options.cache_bytes = 1 << 20;
    options.ballast_bytes = 0;
    return options;
}

bool is_full(RocksLife& life) { return life.store().check_space(0) == 0u; }

/// Commits, retirements and reclaims until the disk dies or `commits` are durable.
void live(RocksLife& life, SeededRandom& random, int commits) {
    for (int i = 0; i < commits && !life.error; ++i) {
        life.commit();
        if (random.next() % 4 == 0) life.wait_durable();
        if (random.next() % 25 == 0 && !life.error) life.retire_early();
        for (const QueueUid queue : life.model.queues()) {
            if (random.next() % 60 == 0) life.store().reclaim(queue, life.model.floor(queue));
        }
        life.pump();
    }
    if (!life.error) life.wait_durable();
}

/// Many short lives on one disk. Each ends as it likes: by a crash at some change, by a sync that fails, cleanly; then the page cache is
/// whole, or has lost clean pages, or power has failed.
void lives_on_one_disk(std::uint64_t seed, int lives) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SeededRandom random(seed);
    FaultyFs fs;
    RocksLife life(
        fs, small_options(), seed, {.queues = 3, .large_one_in = 150}, rocks_files_on(fs));
    for (int number = 0; number < lives; ++number) {
        SCOPED_TRACE(number);
        // A start may fail, too, and its threads.
        const std::uint64_t fault = random.next() % 10;
        if (fault == 0) fs.fail_next_sync("/data");
        if (fault == 1) fs.crash_at(1 + random.next() % 40);
        if (life.open()) {
            if (fault > 1) life.check();
            if (testing::Test::HasFailure()) return;
            if (random.next() % 4 != 0) fs.crash_at(1 + random.next() % 400);
            if (random.next() % 4 == 0)
                fs.fail_next_sync(random.next() % 2 == 0 ? "/data/journal" : "/data/store");
            live(life, random, 60);
        } else {
            ASSERT_EQ(life.error->kind, ErrorKind::io) << life.error->message;
        }
        life.close();
        const std::uint64_t end = random.next() % 4;
        fs.restart(
            end == 0   ? Survival::synced
            : end == 1 ? Survival::torn
                       : Survival::everything,
            random.next());
        if (end == 2) fs.drop_clean_pages(random.next());
    }
    ASSERT_TRUE(life.open()) << life.error->message;
    life.check();
}

}  // namespace

TEST(RocksCrash, NothingDurableIsLostHoweverALifeEnds) {
    for (const std::uint64_t seed : seeds(8)) {
        lives_on_one_disk(seed, 20);
        if (testing::Test::HasFailure()) return;
    }
}

TEST(RocksCrash, ACrashAtEveryChangeOfTheFirstRetirement) {
    const auto first_life = [](RocksLife& life) {
        if (!life.open()) return;
        for (int i = 0; i < 10 && !life.error; ++i) life.commit();
        if (life.wait_durable()) life.retire_early();
    };
    std::uint64_t changes = 0;
    {
        FaultyFs fs;
        RocksLife life(fs, small_options(), 5, {.large_one_in = 0}, rocks_files_on(fs));
        first_life(life);
        life.close();
        changes = fs.changes();
    }
    for (std::uint64_t n = 1; n <= changes; ++n) {
        SCOPED_TRACE(n);
        FaultyFs fs;
        RocksLife life(fs, small_options(), 5, {.large_one_in = 0}, rocks_files_on(fs));
        fs.crash_at(n);
        first_life(life);
        life.close();
        fs.restart(n % 2 == 0 ? Survival::synced : Survival::torn, n);
        ASSERT_TRUE(life.open()) << life.error->message;
        life.check();
        ASSERT_TRUE(life.retire_early() || life.model.last() == Lsn{0}) << life.error->message;
        life.check();
        if (testing::Test::HasFailure()) return;
    }
}

TEST(RocksCrash, AFailingSyncIsFatalOnceAndLosesNothing) {
    FaultyFs fs;
    RocksLife life(fs, small_options(), 6, {}, rocks_files_on(fs));
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 20; ++i) life.commit();
    ASSERT_TRUE(life.wait_durable());
    fs.fail_next_sync("/data/journal");
    life.commit();
    EXPECT_FALSE(life.wait_durable());
    EXPECT_NE(life.error->message.find("/data/journal/segment-"), std::string::npos);
    EXPECT_NE(life.error->message.find("Input/output error"), std::string::npos);
    life.close();
    fs.restart(Survival::synced);
    ASSERT_TRUE(life.open()) << life.error->message;
    life.check();
}

TEST(RocksCrash, AFailingWriteIsFatal) {
    FaultyFs fs;
    RocksLife life(fs, small_options(), 7, {}, rocks_files_on(fs));
    ASSERT_TRUE(life.open());
    life.commit();
    ASSERT_TRUE(life.wait_durable());
    fs.fail_next_write("/data/journal");
    life.commit();
    EXPECT_FALSE(life.wait_durable());
    EXPECT_EQ(life.error->kind, ErrorKind::io);
}

TEST(RocksCrash, AFullDiskUsesTheBallastThenWaitsForRoom) {
    FaultyFs fs;
    StoreOptions options = small_options();
    options.ballast_bytes = 256 << 10;
    RocksLife life(fs, options, 8, {.large_one_in = 0, .settles = 0}, rocks_files_on(fs));
    ASSERT_TRUE(life.open());
    life.commit();
    ASSERT_TRUE(life.retire_early());
    ASSERT_TRUE(fs.exists("/data/ballast").value());
    EXPECT_FALSE(is_full(life));
    fs.set_capacity(1 << 20);
    while (fs.exists("/data/ballast").value()) {
        life.commit();
        life.pump();
    }
    EXPECT_TRUE(is_full(life));
    for (int i = 0; i < 100; ++i) life.commit();
    fs.set_capacity(100 << 20);
    ASSERT_TRUE(life.wait_durable()) << life.error->message;
    life.check();
    // Whole again, though nothing else happens.
    while (!fs.exists("/data/ballast").value() || is_full(life)) life.pump();
    EXPECT_EQ(fs.content("/data/ballast").size(), options.ballast_bytes);
}

TEST(DiskLedger, ARetirementNeedsNoSpaceThatWasUnreserved) {
    FaultyFs fs;
    fs.set_capacity(8 << 20);
    StoreOptions options = small_options();
    options.journal_bytes_max = 4 << 20;
    options.ballast_bytes = 256 << 10;
    RocksLife life(fs, options, 12, {.large_one_in = 0, .settles = 0}, rocks_files_on(fs));
    ASSERT_TRUE(life.open());
    constexpr std::uint64_t kUnreserved = ((8U << 20) - (288U << 10)) >> 16;
    // The ballast counts twice while another thread fills it.
    while (life.store().check_space(0).value() >> 16 < kUnreserved) life.pump();
    const std::uint64_t empty = life.store().check_space(0).value();
    EXPECT_EQ(empty >> 16, kUnreserved);
    while (life.store().journal_bytes() < 1 << 20) {
        life.commit();
        ASSERT_TRUE(life.wait_durable());
    }
    const std::uint64_t before = life.store().check_space(0).value();
    // The ends of the segments are unused, and count as free.
    EXPECT_LT(before, empty - 800'000);
    ASSERT_TRUE(life.retire_early());
    // The store gives its spare segments back only when their space is wanted.
    while (life.store().check_space(before) < before - 100'000) life.pump();
    life.check();
}

TEST(Ballast, GrowsWithTheDataUpToItsLimit) {
    constexpr std::uint64_t kInitial = Ballast::kInitialBytes;
    FaultyFs fs;
    NullLogSink log;
    ASSERT_TRUE(fs.make_directory("/data").has_value());
    Ballast ballast(fs, "/data/ballast", kInitial + 4096, log);
    EXPECT_FALSE(ballast.count_data(kInitial / 2));
    ballast.fill();
    EXPECT_EQ(fs.used_bytes(), kInitial);
    EXPECT_TRUE(ballast.count_data(1));
    EXPECT_FALSE(ballast.count_data(4 * kInitial));
    ballast.fill();
    EXPECT_EQ(fs.used_bytes(), kInitial + 4096);

    // A start keeps the size, and refills to it.
    Ballast next(fs, "/data/ballast", 4 * kInitial, log);
    ASSERT_TRUE(next.adopt().has_value());
    ASSERT_TRUE(next.give(1024));
    next.fill();
    EXPECT_FALSE(next.is_used());
    EXPECT_EQ(fs.used_bytes(), kInitial + 4096);

    Ballast smaller(fs, "/data/ballast", 4096, log);
    ASSERT_TRUE(smaller.adopt().has_value());
    EXPECT_EQ(fs.used_bytes(), 4096u);
}

TEST(RocksCrash, AStopDoesNotWaitForRoom) {
    FaultyFs fs;
    RocksLife life(fs, small_options(), 9, {.large_one_in = 0, .settles = 0}, rocks_files_on(fs));
    ASSERT_TRUE(life.open());
    life.commit();
    ASSERT_TRUE(life.wait_durable());
    fs.set_capacity(fs.used_bytes());
    while (!is_full(life)) {
        life.commit();
        life.pump();
    }
    life.close();
    fs.restart(Survival::synced);
    ASSERT_TRUE(life.open()) << life.error->message;
    life.check();
}

TEST(RocksCrash, AStartOnAFullDiskNeedsNoRoomAndAcksGoOn) {
    FaultyFs fs;
    StoreOptions options = small_options();
    options.ballast_bytes = 256 << 10;
    RocksLife life(fs, options, 10, {.large_one_in = 0, .settles = 2}, rocks_files_on(fs));
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 60; ++i) life.commit();
    ASSERT_TRUE(life.retire_early());
    for (int i = 0; i < 10; ++i) life.commit();
    ASSERT_TRUE(life.wait_durable());
    for (int start = 0; start < 12; ++start) {
        SCOPED_TRACE(start);
        life.close();
        fs.restart(start % 2 == 0 ? Survival::everything : Survival::torn, 7);
        // Others have taken whatever was free.
        fs.set_capacity(fs.used_bytes());
        ASSERT_TRUE(life.open()) << life.error->message;
        life.check();
        life.append(life.model.drain_commit());
        ASSERT_TRUE(life.wait_durable()) << life.error->message;
    }
    EXPECT_TRUE(fs.exists("/data/ballast").value());
}

TEST(RocksCrash, AQuotaThatIsUsedUpIsWaitedOut) {
    FaultyFs fs;
    RocksLife life(fs, small_options(), 11, {.large_one_in = 0, .settles = 0}, rocks_files_on(fs));
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 20; ++i) life.commit();
    ASSERT_TRUE(life.wait_durable());
    fs.set_capacity(fs.used_bytes() + 8000, FaultyFs::kUsedUpQuota);
    life.store().retire_early();
    while (!is_full(life)) life.pump();
    fs.set_capacity(100 << 20);
    ASSERT_TRUE(life.wait([&] { return life.retired >= life.model.last(); }))
        << life.error->message;
    EXPECT_FALSE(is_full(life));
    life.check();
}

}  // namespace lvt::storage
