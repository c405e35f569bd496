#include "storage/store/rocks_store.h"

#include "storage/posix_fs.h"
#include "tests/storage/faulty_fs.h"
#include "tests/storage/rocks_files.h"
#include "tests/storage/rocks_life.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <future>

namespace lvt::storage {
namespace {

/// A directory of the machine's that is gone after the test.
class RocksStoreTest : public testing::Test {
protected:
    RocksStoreTest() {
        Bytes name = (std::filesystem::temp_directory_path() / "leveret-store-XXXXXX").string();
        EXPECT_NE(::mkdtemp(name.data()), nullptr);
        options_.dir = name;
        options_.journal_bytes_max = 1 << 20;
        options_.segment_bytes = 128 << 10;
        options_.memtable_bytes = 8 << 20;
        options_.cache_bytes = 1 << 20;
        options_.ballast_bytes = 0;
    }
    ~RocksStoreTest() override { std::filesystem::remove_all(options_.dir); }

    PosixFs fs_;
    StoreOptions options_;
};

/// Its journal is large enough to be retired when the store is quiet, and has only live messages.
class QuietStoreTest : public RocksStoreTest {
protected:
    void SetUp() override {
        options_.journal_bytes_max = 4 * kSegmentBytesMax;
        options_.segment_bytes = 4 << 20;
        const StoreModel::Mix mix{
            .body_bytes_max = 60'000, .large_one_in = 0, .settles = 0, .deletes_queues = false};
        life_.emplace(fs_, options_, 7, mix);
        ASSERT_TRUE(life_->open());
        life_->store().follow_journal();
        while (life_->store().journal_bytes() <= 2 * kSegmentBytesMax) {
            for (int i = 0; i < 10; ++i) life_->commit();
            ASSERT_TRUE(life_->wait_durable());
        }
    }

    bool wait_until_retired() {
        return life_->wait([this] { return life_->retired == life_->model.last(); });
    }

    std::optional<RocksLife> life_;
};

}  // namespace

TEST_F(RocksStoreTest, AnEmptyStartMakesNoRocksDb) {
    RocksLife life(fs_, options_, 1, {});
    ASSERT_TRUE(life.open());
    EXPECT_EQ(life.model.last(), Lsn{0});
    EXPECT_FALSE(std::filesystem::exists(options_.dir / "store"));
}

TEST_F(RocksStoreTest, ASecondBrokerIsRefused) {
    RocksLife first(fs_, options_, 1, {});
    ASSERT_TRUE(first.open());
    RocksLife second(fs_, options_, 1, {});
    EXPECT_FALSE(second.open());
    EXPECT_EQ(second.error->kind, ErrorKind::invalid);
    EXPECT_NE(second.error->message.find(options_.dir.string()), std::string::npos);
}

TEST_F(RocksStoreTest, AnotherFormatIsRefused) {
    {
        RocksLife life(fs_, options_, 1, {});
        ASSERT_TRUE(life.open());
    }
    const auto file = fs_.open(options_.dir / "FORMAT", OpenMode::create);
    ASSERT_TRUE((*file)->write(0, "leveret data directory, format 7\n").has_value());
    RocksLife life(fs_, options_, 1, {});
    EXPECT_FALSE(life.open());
    EXPECT_EQ(life.error->kind, ErrorKind::unsupported);
    EXPECT_NE(life.error->message.find("format 7"), std::string::npos);
}

TEST_F(RocksStoreTest, RecoversFromTheJournalAlone) {
    RocksLife life(fs_, options_, 2, {});
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 20; ++i) life.commit();
    ASSERT_TRUE(life.wait_durable());
    ASSERT_TRUE(life.open());
    life.check();
}

TEST_F(RocksStoreTest, RetiresReadsAndRecovers) {
    RocksLife life(fs_, options_, 3, {.settles = 3});
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 400; ++i) {
        life.commit();
        if (i % 100 != 99) continue;
        ASSERT_TRUE(life.retire_early());
    }
    life.check();
    ASSERT_TRUE(life.open());
    life.check();
    EXPECT_GE(life.rounds, 4u);
}

TEST_F(RocksStoreTest, ReadsGiveWhatTheJournalHasWhileItIsRetired) {
    RocksLife life(fs_, options_, 8, {.queues = 3, .settles = 2});
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 300; ++i) life.commit();
    ASSERT_TRUE(life.wait_durable());
    ASSERT_TRUE(life.open());
    life.check();
    EXPECT_EQ(life.rounds, 0u);
    life.store().retire_early();
    while (life.rounds == 0) life.check();
    life.check();
}

TEST_F(RocksStoreTest, WhatIsLookedThroughAgainAndAgainIsRetired) {
    options_.journal_index_bytes = 64 * sizeof(JournalIndex::Stretch);
    RocksLife life(fs_, options_, 9, {.queues = 30, .large_one_in = 0, .settles = 0});
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 100; ++i) life.commit();
    ASSERT_TRUE(life.wait_durable());
    ASSERT_TRUE(life.open());
    while (life.rounds == 0) life.check();
    life.check();
}

TEST_F(RocksStoreTest, AnIndexThatIsTooLargeRetiresTheJournal) {
    options_.journal_bytes_max = 1 << 30;
    options_.journal_index_bytes = sizeof(JournalIndex::Stretch);
    RocksLife life(fs_, options_, 9, {.queues = 30, .large_one_in = 0, .settles = 0});
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 20; ++i) life.commit();
    ASSERT_TRUE(life.wait_durable());
    life.store().follow_journal();
    EXPECT_TRUE(life.wait([&] { return life.rounds > 0; }));
    life.check();
}

TEST(RocksStoreReads, AFollowedJournalIsIndexedWithoutReadingIt) {
    FaultyFs fs;
    const StoreOptions options{.dir = "/data", .segment_bytes = 128 << 10, .ballast_bytes = 0};
    RocksLife life(fs, options, 9, {.queues = 30, .large_one_in = 0, .settles = 0});
    ASSERT_TRUE(life.open());
    const std::uint64_t before = fs.read_bytes();
    life.store().follow_journal();
    for (int i = 0; i < 200; ++i) life.commit();
    ASSERT_TRUE(life.wait_durable());
    const QueueUid queue = life.model.queues().front();
    const std::vector<StoredMessage> messages = life.read_all(queue, 1 << 20);
    EXPECT_EQ(messages.size(), life.model.state().queues.at(queue).live.size());
    std::uint64_t bytes = 0;
    for (const StoredMessage& message : messages) bytes += message.content.size();
    EXPECT_LT(fs.read_bytes() - before, 2 * bytes);
}

TEST_F(RocksStoreTest, AReadLeavesOutOtherSeqsAndPriorities) {
    options_.journal_bytes_max = 1 << 30;
    RocksLife life(fs_, options_, 5, {.queues = 3, .settles = 0});
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 400; ++i) {
        life.commit();
        if (i != 200) continue;
        ASSERT_TRUE(life.wait_durable() && life.retire_early());
    }
    ASSERT_TRUE(life.wait_durable());
    const QueueUid queue = life.model.queues().front();
    const std::vector<StoredMessage> all = life.read_all(queue, 20'000);
    ASSERT_GT(all.size(), 100u);
    for (const Seq step : {1, 2, 37}) {
        ColdRead read{queue, 1, all.back().seq + 1, 20'000};
        read.priority_max = step == 2 ? 4 : 5;
        for (Seq seq = 1; seq < read.to; seq += step) read.only.push_back(seq);
        std::vector<StoredMessage> wanted = all;
        std::erase_if(wanted, [&](const StoredMessage& one) {
            return (one.seq - 1) % step != 0 || one.header.priority > read.priority_max;
        });
        const auto fields = [](const StoredMessage& one) {
            return std::pair(one.seq, ByteView(one.content));
        };
        EXPECT_TRUE(std::ranges::equal(life.read_all(read), wanted, {}, fields, fields)) << step;
    }
}

TEST_F(RocksStoreTest, RetiresByItselfAboveItsBudget) {
    RocksLife life(fs_, options_, 4, {});
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 3000; ++i) {
        life.commit();
        if (i % 50 != 0) continue;
        ASSERT_TRUE(life.wait_durable());
    }
    ASSERT_TRUE(
        life.wait([&] { return life.store().journal_bytes() <= options_.journal_bytes_max; }));
    EXPECT_GT(life.rounds, 1u);
    life.check();
    ASSERT_TRUE(life.open());
    life.check();
}

TEST_F(QuietStoreTest, KeepsTheJournalUntilItsMessagesAreSettled) {
    ASSERT_TRUE(life_->wait([this] { return life_->rounds > 0; }));
    EXPECT_EQ(life_->retired, Lsn{0});
    EXPECT_EQ(life_->store().cold_bytes(), 0u);
    life_->check();
    life_->append(life_->model.drain_commit());
    ASSERT_TRUE(wait_until_retired());
    EXPECT_LE(life_->store().journal_bytes(), options_.segment_bytes);
}

TEST_F(QuietStoreTest, IsNotQuietWhileItIsRead) {
    life_->append(life_->model.drain_commit());
    const auto now = [] { return SystemClock().now().monotonic; };
    const std::size_t rounds = life_->rounds;
    for (const Milliseconds end = now() + Milliseconds(3000); now() < end;)
        life_->read_all({life_->model.queues().front(), 1, 2, 1});
    EXPECT_EQ(life_->rounds, rounds);
    EXPECT_TRUE(wait_until_retired());
}

TEST_F(RocksStoreTest, ACopyIsWholeAlthoughARetirementRunsMeanwhile) {
    const Path top = std::exchange(options_.dir, options_.dir / "original");
    RocksLife life(fs_, options_, 3, {});
    ASSERT_TRUE(life.open());
    for (int round = 0; round < 5; ++round) {
        for (int i = 0; i < 40; ++i) life.commit();
        ASSERT_TRUE(life.retire_early());
        std::atomic<bool> has_tables = false;
        std::promise<Result<void>> made;
        life.store().copy_to(
            {top / "copy", [&] { has_tables = true; }, [&](auto done) { made.set_value(done); }});
        for (int i = 0; i < 100 || !has_tables; ++i) {
            life.commit();
            if (i >= 20 * round) life.store().retire_early();
            ASSERT_TRUE(life.wait_durable());
        }
        life.store().end_copy(life.durable);
        ASSERT_TRUE(made.get_future().get().has_value());
        life.close();
        std::filesystem::remove_all(options_.dir);
        std::filesystem::rename(top / "copy", options_.dir);
        ASSERT_TRUE(life.open());
        life.check();
    }
    options_.dir = top;
}

TEST_F(RocksStoreTest, ReadsAreBoundedAndComplete) {
    RocksLife life(fs_, options_, 5, {.queues = 1, .large_one_in = 0, .settles = 0});
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 100; ++i) life.commit();
    ASSERT_TRUE(life.retire_early());
    const QueueUid queue = life.model.queues().front();
    const std::size_t all = life.model.state().queues.at(queue).live.size();
    for (const std::size_t bytes_max : {std::size_t{1}, std::size_t{5000}, std::size_t{1} << 30})
        EXPECT_EQ(life.read_all(queue, bytes_max).size(), all);
}

TEST_F(RocksStoreTest, GivesTheSpaceBackAfterADrain) {
    options_.journal_bytes_max = 8 << 20;
    options_.segment_bytes = 1 << 20;
    RocksLife life(
        fs_,
        options_,
        6,
        {.queues = 3, .body_bytes_max = 60'000, .large_one_in = 20, .settles = 0});
    ASSERT_TRUE(life.open());
    for (int i = 0; i < 250; ++i) life.commit();
    ASSERT_TRUE(life.retire_early());
    const std::uint64_t before = life.store().cold_bytes();
    EXPECT_GT(before, 10u << 20);
    life.append(life.model.drain_commit());
    ASSERT_TRUE(life.wait_durable());
    for (const QueueUid queue : life.model.queues())
        life.store().reclaim(queue, life.model.floor(queue));
    // In the background, and bodies at their own pace; a retirement's flush drops nothing by itself.
    while (life.store().cold_bytes() > before / 5) {
        life.append(life.model.drain_commit());
        ASSERT_TRUE(life.wait_durable());
    }
    life.check();
}

TEST_F(RocksStoreTest, KeepsTheModelThroughRandomLives) {
    const std::uint64_t seed = testing::UnitTest::GetInstance()->random_seed() + 1;
    SCOPED_TRACE("seed " + std::to_string(seed));
    RecordProperty("seed", std::to_string(seed));
    SeededRandom random(seed);
    RocksLife life(fs_, options_, seed, {.queues = 6});
    for (int round = 0; round < 8; ++round) {
        ASSERT_TRUE(life.open()) << life.error->message;
        life.check();
        for (int i = 0; i < 250; ++i) {
            life.commit();
            if (random.next() % 10 == 0) life.pump();
            if (random.next() % 200 == 0) life.store().follow_journal();
            if (random.next() % 60 == 0) life.store().retire_early();
            for (const QueueUid queue : life.model.queues())
                if (random.next() % 100 == 0) life.store().reclaim(queue, life.model.floor(queue));
        }
        ASSERT_TRUE(life.wait_durable());
        if (HasFailure()) return;
    }
}

/// Tables that are left of `rounds` retirements on a volume of this size.
std::size_t tables_after(std::uint64_t volume_bytes, int rounds) {
    FaultyFs fs;
    fs.set_capacity(volume_bytes);
    StoreOptions options;
    options.dir = "/data";
    options.journal_bytes_max = 256 << 10;
    options.segment_bytes = 32 << 10;
    options.memtable_bytes = 8 << 20;
    options.ballast_bytes = 0;
    // All messages stay live, because a sweep removes dead tables on any volume.
    const StoreModel::Mix mix{
        .queues = 1, .large_one_in = 0, .settles = 0, .deletes_queues = false};
    RocksLife life(fs, options, 7, mix, rocks_files_on(fs));
    EXPECT_TRUE(life.open());
    std::size_t tables = 0;
    const auto count = [&] {
        tables = 0;
        const auto names = fs.list(options.dir / "store");
        for (const std::string& name : *names)
            tables += name.size() > 4 && name.substr(name.size() - 4) == ".sst";
        return tables;
    };
    for (int round = 0; round < rounds; ++round) {
        for (int i = 0; i < 10; ++i) life.commit();
        EXPECT_TRUE(life.wait_durable() && life.retire_early());
    }
    count();
    life.check();
    return tables;
}

TEST(RocksStoreSpace, ASmallBacklogIsNotCompactedOnAnyVolume) {
    constexpr int kRounds = 12;
    EXPECT_GE(tables_after(64ull << 30, kRounds), static_cast<std::size_t>(kRounds));
    EXPECT_GE(tables_after(15 << 20, kRounds), static_cast<std::size_t>(kRounds));
}

TEST(StoreOptions, FollowTheMachine) {
    constexpr std::uint64_t kMegabyte = 1 << 20;
    const StoreOptions marathon = budgets_for(1024 * kMegabyte, 512 * kMegabyte);
    EXPECT_EQ(marathon.journal_bytes_max, 128 * kMegabyte);
    EXPECT_EQ(marathon.segment_bytes, 16 * kMegabyte);
    EXPECT_EQ(marathon.memtable_bytes, 32 * kMegabyte);
    EXPECT_EQ(marathon.cache_bytes, 32 * kMegabyte);
    EXPECT_EQ(marathon.ballast_bytes, 48 * kMegabyte);
    const StoreOptions large = budgets_for(1ull << 40, 1ull << 36);
    EXPECT_EQ(large.journal_bytes_max, 512 * kMegabyte);
    EXPECT_LT(large.segment_bytes + large.ballast_bytes, 120 * kMegabyte);
    EXPECT_EQ(budgets_for(100 * kMegabyte, 100 * kMegabyte).journal_bytes_max, 64 * kMegabyte);
}

}  // namespace lvt::storage
