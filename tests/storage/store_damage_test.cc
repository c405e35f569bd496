// A store with one damaged file either refuses to start, reports the damage, or has everything.
#include "storage/posix_fs.h"
#include "storage/rocksdb/chunk.h"
#include "storage/rocksdb/table_check.h"
#include "tests/storage/damage.h"
#include "tests/storage/rocks_life.h"
#include "tests/storage/seeds.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

namespace lvt::storage {
namespace {

namespace files = std::filesystem;

/// Keeps every message of the journal.
class KeepAll final : public RecoveryVisitor {
public:
    Result<void> on_snapshot(StateSnapshot) override { return {}; }
    Result<void> on_commit(Lsn, ByteView) override { return {}; }
    Result<void> on_message(Lsn, MessageEntry&) override { return {}; }
};

struct ReadOutcome {
    std::size_t intact = 0;
    std::size_t missing = 0;
    bool reports_damage = false;
};

/// A store that is only read.
class InspectedStore {
public:
    explicit InspectedStore(const StoreOptions& options) : store_(fs_, options, log_) {}

    Result<Lsn> open() {
        KeepAll visitor;
        Result<Lsn> last = store_.recover(visitor);
        if (last.has_error()) return last;
        StoreEvents events;
        events.on_durable = events.on_want_snapshot = events.on_retired = [](Lsn) {};
        events.on_read = [this](ColdBatch batch) {
            std::exchange(reply_, {})->set_value(std::move(batch));
        };
        events.on_fatal = [](const Error& error) { ADD_FAILURE() << error.message; };
        LVT_TRY(store_.start(std::move(events)));
        return last;
    }

    /// Fails the test if a message has changed.
    ReadOutcome read_all(const ModelState& expected) {
        ReadOutcome outcome;
        for (const auto& [uid, queue] : expected.queues) {
            for (Seq from = 1; from < queue.next_seq;) {
                const ColdBatch batch = read(uid, from, queue.next_seq);
                outcome.reports_damage |= !batch.damage.empty();
                if (!batch.damage.empty()) break;
                for (const StoredMessage& message : batch.messages) {
                    const auto live = queue.live.find(message.seq);
                    if (live == queue.live.end() || message.content.empty()) continue;
                    const ModelState::Message& stored = live->second;
                    EXPECT_TRUE(message.content == content_of(stored.content_id, stored.size));
                    ++outcome.intact;
                }
                from = batch.covered;
            }
            outcome.missing += queue.live.size();
        }
        outcome.missing -= outcome.intact;
        return outcome;
    }

    Result<void> repair() {
        const auto done = std::make_shared<std::promise<Result<void>>>();
        store_.repair([done](Result<void> result) { done->set_value(std::move(result)); });
        return done->get_future().get();
    }

    RocksStore& store() { return store_; }

private:
    ColdBatch read(QueueUid queue, Seq from, Seq to) {
        reply_ = std::make_shared<std::promise<ColdBatch>>();
        const auto reply = reply_;
        store_.read({queue, from, to, 100'000});
        return reply->get_future().get();
    }

    PosixFs fs_;
    NullLogSink log_;
    std::shared_ptr<std::promise<ColdBatch>> reply_;
    RocksStore store_;
};

std::string content_of_file(const Path& path) {
    std::stringstream content;
    content << std::ifstream(path, std::ios::binary).rdbuf();
    return content.str();
}

std::vector<Path> files_below(const Path& directory) {
    std::vector<Path> paths;
    for (const auto& entry : files::recursive_directory_iterator(directory))
        if (entry.is_regular_file() && entry.file_size() > 0) paths.push_back(entry.path());
    std::ranges::sort(paths);
    return paths;
}

class StoreDamage : public testing::Test {
protected:
    StoreDamage() {
        Bytes name = (files::temp_directory_path() / "leveret-damage-XXXXXX").string();
        EXPECT_NE(::mkdtemp(name.data()), nullptr);
        root_ = name;
        options_.dir = root_ / "data";
        options_.journal_bytes_max = 512 << 10;
        options_.segment_bytes = 128 << 10;
        options_.memtable_bytes = 8 << 20;
        options_.cache_bytes = 1 << 20;
        options_.ballast_bytes = 0;
        options_.marks_end = true;
    }
    ~StoreDamage() override { files::remove_all(root_); }

    /// Leaves a store with tables and a journal in "intact", and an earlier state in "earlier".
    void write(int rounds, std::uint64_t large_one_in) {
        PosixFs fs;
        StoreOptions options = options_;
        options.journal_bytes_max = 64 << 20;
        RocksLife life(fs, options, 7, {.large_one_in = large_one_in, .settles = 1});
        for (const char* const copy : {"earlier", "intact"}) {
            ASSERT_TRUE(life.open());
            for (int round = 0; round <= rounds; ++round) {
                for (int i = 0; i < 60; ++i) life.commit();
                ASSERT_TRUE(round < rounds ? life.retire_early() : life.wait_durable());
            }
            life.close();
            files::copy(options_.dir, root_ / copy, files::copy_options::recursive);
        }
        expected_ = life.model.state();
        last_ = life.model.last();
    }

    void reset() const {
        files::remove_all(options_.dir);
        files::copy(root_ / "intact", options_.dir, files::copy_options::recursive);
    }

    Path largest_table() const {
        std::vector<Path> tables = files_below(options_.dir / "store");
        std::erase_if(tables, [](const Path& path) { return path.extension() != ".sst"; });
        return std::ranges::max(tables, {}, [](const Path& one) { return files::file_size(one); });
    }

    /// Returns what it has done.
    std::string damage_a_file(Damage damage, SeededRandom& random) const {
        const std::vector<Path> all = files_below(options_.dir);
        const Path& path = all[random.next() % all.size()];
        const std::uint64_t offset = random.next() % files::file_size(path);
        const Path earlier = root_ / "earlier" / path.lexically_relative(options_.dir);
        // The other faults have no form with EIO.
        const std::uint64_t fault = damage == Damage::bad_block ? 0 : random.next() % 4;
        if (fault == 0) damage_file(damage, path, offset, static_cast<unsigned>(random.next() % 8));
        if (fault == 1) files::resize_file(path, offset);
        if (fault >= 2) files::remove(path);
        if (fault == 3 && files::exists(earlier)) files::copy(earlier, path);
        return fmt::format("fault {} in {} at {}", fault, path.string(), offset);
    }

    Path root_;
    StoreOptions options_;
    ModelState expected_;
    Lsn last_;
};

TEST_F(StoreDamage, NoFaultChangesOrSilentlyLosesAMessage) {
    write(2, 100);
    for (const std::uint64_t seed : seeds(50)) {
        SeededRandom random(seed);
        reset();
        const Damage damage = seed % 5 == 0 ? Damage::bad_block : Damage::wrong_bytes;
        SCOPED_TRACE(fmt::format("LEVERET_SEED={}: {}", seed, damage_a_file(damage, random)));
        InspectedStore store(options_);
        const Result<Lsn> last = store.open();
        if (last.has_error()) {
            // A member sets its data aside for `corrupt`. FORMAT may now name a later version.
            const bool is_format = last.error().message.find("FORMAT") != std::string::npos;
            EXPECT_TRUE(last.error().kind == ErrorKind::corrupt || is_format)
                << last.error().message;
            continue;
        }
        EXPECT_EQ(*last, last_);
        const ReadOutcome outcome = store.read_all(expected_);
        EXPECT_TRUE(outcome.missing == 0 || outcome.reports_damage);
    }
}

class DamagedFile : public StoreDamage, public testing::WithParamInterface<Damage> {
protected:
    void expect_everything() const {
        InspectedStore store(options_);
        const Result<Lsn> opened = store.open();
        ASSERT_TRUE(opened.has_value()) << opened.error().message;
        EXPECT_EQ(store.read_all(expected_).missing, 0u);
    }
};

INSTANTIATE_TEST_SUITE_P(
    Store, DamagedFile, testing::ValuesIn(kDamages), testing::PrintToStringParamName());

TEST_P(DamagedFile, FilesThatHoldNoDataCostNothing) {
    write(1, 0);
    for (const char* const name : {"last-commit", "store/CURRENT", "store/IDENTITY"})
        damage_file(GetParam(), options_.dir / name, 3);
    expect_everything();
    EXPECT_EQ(files::file_size(options_.dir / "last-commit"), 13u);
    damage_file(GetParam(), options_.dir / "FORMAT", 3);
    EXPECT_TRUE(InspectedStore(options_).open().error().message.contains("delete it"));
    files::remove(options_.dir / "FORMAT");
    expect_everything();
}

TEST_P(DamagedFile, AManifestStopsTheStartAndNoTableIsDeleted) {
    write(1, 0);
    const Path table = largest_table();
    for (const Path& path : files_below(options_.dir / "store"))
        if (path.filename().string().starts_with("MANIFEST-")) damage_file(GetParam(), path, 20);
    EXPECT_EQ(InspectedStore(options_).open().error().kind, ErrorKind::corrupt);
    EXPECT_TRUE(files::exists(table));
}

TEST_P(DamagedFile, TheVerifierFindsATableThatNobodyReadsAndARepairClearsThat) {
    write(1, 0);
    const Path table = largest_table();
    damage_file(GetParam(), table, 100);
    options_.is_replica = true;
    options_.verify_interval = Milliseconds{3'600'000};
    InspectedStore store(options_);
    ASSERT_TRUE(store.open().has_value());
    while (store.store().health().damage.empty()) std::this_thread::yield();
    const bool names_the_cause = store.store().health().damage.contains("Input/output error");
    EXPECT_EQ(names_the_cause, GetParam() == Damage::bad_block);
    const Result<void> repaired = store.repair();
    ASSERT_TRUE(repaired.has_value()) << repaired.error().message;
    EXPECT_TRUE(store.store().health().damage.empty());
    EXPECT_FALSE(store.read_all(expected_).reports_damage);
}

TEST_F(StoreDamage, ABadBlockAtTheEndOfTheJournalNeedsTheOperatorsPermission) {
    write(0, 0);
    // After a crash, last-commit may be too old to reveal the loss.
    files::remove(options_.dir / "last-commit");
    const Path segment = files_below(options_.dir / "journal").back();
    const std::size_t end = content_of_file(segment).find_last_not_of('\0');
    damage_file(Damage::bad_block, segment, end - kRecordHeaderBytes);
    damage_file(Damage::bad_block, segment, end);
    for (int start = 0; start < 2; ++start)
        EXPECT_TRUE(InspectedStore(options_).open().error().message.contains("journal/without-"));
    std::ofstream(options_.dir / "journal" / "without-1-120").close();
    for (int start = 0; start < 2; ++start)
        EXPECT_GT(InspectedStore(options_).open().value(), Lsn{60});
}

/// Each value fills one block of RocksDB.
class TableRepairTest : public StoreDamage,
                        public testing::WithParamInterface<std::tuple<bool, Damage>> {
protected:
    static bool is_variant() { return std::get<bool>(GetParam()); }

    static constexpr auto kBodies = ChunkDb::Space::bodies;
    static constexpr std::uint64_t kValues = 60;

    static Bytes key(std::uint64_t id) { return body_key({BodyRef::Source::shared, id, 0}); }
    static Bytes value(std::uint64_t id) { return fmt::format("<value {}>{:20000}", id, ""); }

    std::unique_ptr<ChunkDb> open() const {
        ChunkDb::Options options;
        options.dir = root_;
        options.compacts_itself = false;
        options.on_error = [](const Error& error) { EXPECT_EQ(error.kind, ErrorKind::corrupt); };
        return ChunkDb::open(std::move(options)).value();
    }

    void damage_value(std::uint64_t id) const {
        for (const Path& path : files_below(root_)) {
            const std::size_t at = content_of_file(path).find(fmt::format("<value {}>", id));
            if (at != std::string::npos)
                damage_file(std::get<Damage>(GetParam()), path, at + 10'000);
        }
    }
};

INSTANTIATE_TEST_SUITE_P(
    Compacted, TableRepairTest, testing::Combine(testing::Bool(), testing::ValuesIn(kDamages)));

TEST_P(TableRepairTest, WritesGoOnAfterACompactionMeetsADamagedTable) {
    const std::unique_ptr<ChunkDb> db = open();
    const auto store = [&db](std::initializer_list<std::uint64_t> ids) {
        ChunkDb::Batch batch;
        for (const std::uint64_t id : ids) batch.put(kBodies, key(id), value(id));
        ASSERT_TRUE(db->write(batch).has_value());
        ASSERT_TRUE(db->flush().has_value());
    };
    store({1, 9});
    damage_value(is_variant() ? 1 : 9);
    store({5});
    EXPECT_EQ(db->compact(kBodies, {}, {}).error().kind, ErrorKind::corrupt);
    store({6});
    for (const std::uint64_t id : {5u, 6u, is_variant() ? 9u : 1u})
        EXPECT_TRUE(db->get(kBodies, key(id)).value() == value(id)) << id;
}

TEST_P(TableRepairTest, LosesOnlyTheDamagedBlocks) {
    std::unique_ptr<ChunkDb> db = open();
    for (std::uint64_t id = 0; id < kValues; ++id) {
        ChunkDb::Batch batch;
        batch.put(kBodies, key(id), value(id));
        ASSERT_TRUE(db->write(batch).has_value());
        if (id % 20 == 19) {
            ASSERT_TRUE(db->flush().has_value());
        }
        if (id == 39 && is_variant()) {
            ASSERT_TRUE(db->compact(kBodies, {}, {}).has_value());
        }
    }
    db.reset();
    const std::set<std::uint64_t> damaged{20, 25, 26, 28, 39, 50};
    for (const std::uint64_t id : damaged) damage_value(id);
    const Result<void> repaired = open()->repair();
    ASSERT_TRUE(repaired.has_value()) << repaired.error().message;
    db = open();
    for (std::uint64_t id = 0; id < kValues; ++id) {
        const Result<std::optional<Bytes>> found = db->get(kBodies, key(id));
        ASSERT_TRUE(found.has_value()) << found.error().message;
        EXPECT_TRUE(damaged.contains(id) ? !found->has_value() : *found == value(id)) << id;
    }
    for (const Path& table : db->tables()) EXPECT_TRUE(check_table(table).has_value());
}

// The first three tables overlap in a chain, or only the first two do. The last one overlaps none.
TEST_P(TableRepairTest, KeepsOverlappingTablesAndCopiesNoOthers) {
    std::unique_ptr<ChunkDb> db = open();
    const std::vector<std::vector<std::uint64_t>> tables{
        {1, 3, 5}, {4, 8}, {is_variant() ? 7u : 9u, 10}, {11, 12}};
    for (const std::vector<std::uint64_t>& ids : tables) {
        ChunkDb::Batch batch;
        for (const std::uint64_t id : ids) batch.put(kBodies, key(id), value(id));
        ASSERT_TRUE(db->write(batch).has_value());
        ASSERT_TRUE(db->flush().has_value());
    }
    const Path newest = std::ranges::max(db->tables());
    db.reset();
    damage_value(3);
    db = open();
    const Result<void> repaired = db->repair();
    ASSERT_TRUE(repaired.has_value()) << repaired.error().message;
    EXPECT_EQ(std::ranges::count(db->tables(), newest), 1);
    for (const std::vector<std::uint64_t>& ids : tables) {
        for (const std::uint64_t id : ids)
            EXPECT_EQ(db->get(kBodies, key(id)).value() == value(id), id != 3) << id;
    }
}

TEST_F(StoreDamage, AStartRemovesTheCopiesOfAnInterruptedRepair) {
    write(1, 0);
    const Path copies = options_.dir / "store" / "repair";
    files::create_directory(copies);
    files::create_hard_link(largest_table(), copies / "000009.sst");
    InspectedStore store(options_);
    ASSERT_TRUE(store.open().has_value());
    EXPECT_FALSE(files::exists(copies));
    EXPECT_EQ(store.read_all(expected_).missing, 0u);
}

TEST_F(StoreDamage, ALostPointerToTheManifestCostsNothing) {
    write(1, 0);
    files::remove(options_.dir / "store" / "CURRENT");
    InspectedStore store(options_);
    ASSERT_TRUE(store.open().has_value());
    EXPECT_EQ(store.read_all(expected_).missing, 0u);
}

TEST_F(StoreDamage, AMissingTableNeedsTheOperatorsPermission) {
    write(1, 0);
    files::remove(largest_table());
    const Result<Lsn> refused = InspectedStore(options_).open();
    ASSERT_TRUE(refused.has_error());
    EXPECT_NE(refused.error().message.find(kTableLossPermission), std::string::npos);
    std::ofstream(options_.dir / kTableLossPermission).close();
    InspectedStore store(options_);
    const Result<Lsn> opened = store.open();
    ASSERT_TRUE(opened.has_value()) << opened.error().message;
    const ReadOutcome outcome = store.read_all(expected_);
    EXPECT_FALSE(outcome.reports_damage);
    EXPECT_GT(outcome.intact, 0u);
    EXPECT_FALSE(files::exists(options_.dir / kTableLossPermission));
}

TEST_F(StoreDamage, AJournalWithoutAReadableBlockIsNotEmpty) {
    write(0, 0);
    files::remove(options_.dir / "last-commit");
    for (const Path& segment : files_below(options_.dir / "journal"))
        for (std::uint64_t at = 0; at < files::file_size(segment); at += kBlockBytes)
            damage_file(Damage::bad_block, segment, at);
    EXPECT_TRUE(InspectedStore(options_).open().error().message.contains("journal/without-"));
}

TEST_F(StoreDamage, AJournalThatHasLostItsEndNeedsTheOperatorsPermission) {
    write(0, 0);
    files::remove_all(options_.dir / "journal");
    files::copy(root_ / "earlier" / "journal", options_.dir / "journal");
    const Result<Lsn> refused = InspectedStore(options_).open();
    ASSERT_TRUE(refused.has_error());
    const Path permission = options_.dir / "journal" / "without-61-120";
    EXPECT_NE(refused.error().message.find(permission.string()), std::string::npos);
    std::ofstream(permission).close();
    for (int start = 0; start < 2; ++start)
        EXPECT_EQ(InspectedStore(options_).open().value(), Lsn{60});
}

}  // namespace
}  // namespace lvt::storage
