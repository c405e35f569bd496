#include "storage/rocksdb/table_repair.h"

#include "storage/rocksdb/disk_files.h"
#include "storage/rocksdb/table_check.h"

#include <boost/multiprecision/cpp_int.hpp>
#include <rocksdb/convenience.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

namespace lvt::storage {
namespace {

using LiveTable = rocksdb::LiveFileMetaData;
/// This holds a key as a big-endian number.
using KeyNumber = boost::multiprecision::uint256_t;

constexpr std::size_t kRewriteBatchBytes = 4 << 20;
constexpr int kCompactionPollMicroseconds = 100'000;
constexpr const char* kCopiesFolder = "repair";

Result<void> repair_result(const rocksdb::Status& status) {
    if (status.ok()) return {};
    return Error{
        status.IsNoSpace() ? ErrorKind::no_space : ErrorKind::io,
        "a damaged table cannot be repaired: " + status.ToString()};
}

Path path_of(const LiveTable& table) { return Path(table.directory) / table.relative_filename; }

/// Waits until no compaction uses a table, because a compaction replaces tables.
std::vector<LiveTable> idle_tables(const TableRepair& repair) {
    for (;;) {
        std::vector<LiveTable> tables;
        repair.db.GetLiveFilesMetaData(&tables);
        std::erase_if(tables, [&](const LiveTable& table) {
            return table.column_family_name != repair.family->GetName();
        });
        if (std::ranges::none_of(tables, &LiveTable::being_compacted)) return tables;
        repair.db.GetEnv()->SleepForMicroseconds(kCompactionPollMicroseconds);
    }
}

/// Returns the number in (after, last] with the most trailing zero bytes. A table's index has
/// shortened keys, so such a number may be the only one that leads into a block.
KeyNumber roundest(const KeyNumber& after, const KeyNumber& last) {
    unsigned bits = 0;
    while ((last >> (bits + 8)) != (after >> (bits + 8))) bits += 8;
    return ((after >> bits) + 1) << bits;
}

std::unique_ptr<rocksdb::Iterator> entries_of(rocksdb::SstFileReader& table) {
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    return std::unique_ptr<rocksdb::Iterator>(table.NewIterator(options));
}

/// Returns an iterator at the first readable entry after the damage that follows `key`, or null. A
/// seek fails exactly for the keys that lead into a damaged block.
std::unique_ptr<rocksdb::Iterator> skip_damage(rocksdb::SstFileReader& table, std::string key) {
    std::unique_ptr<rocksdb::Iterator> entries;
    KeyNumber failing = 0;
    for (const char byte : key) failing = failing << 8 | static_cast<unsigned char>(byte);
    const KeyNumber highest = (KeyNumber(1) << (8 * key.size())) - 1;
    const auto seek = [&](KeyNumber number) {
        for (std::size_t i = key.size(); i-- > 0; number >>= 8)
            key[i] = static_cast<char>(static_cast<unsigned>(number & 0xff));
        // An iterator that has failed may report the same error for a block that is intact.
        entries = entries_of(table);
        entries->Seek(key);
        return !entries->status().IsCorruption();
    };
    // The steps grow slowly, so that they do not jump from one damaged block into another.
    KeyNumber working = failing;
    for (KeyNumber step = 1;; step += step / 8 + 1) {
        if (working == highest) return nullptr;
        working = highest - working < step ? highest : KeyNumber(working + step);
        if (const KeyNumber round = roundest(failing, working); seek(round)) {
            working = round;
            break;
        }
        if (seek(working)) break;
        failing = working;
    }
    while (working - failing > 1) {
        const KeyNumber middle = failing + (working - failing) / 2;
        (seek(middle) ? working : failing) = middle;
    }
    if (!seek(working)) entries.reset();
    return entries;
}

using TakeEntry = std::function<rocksdb::Status(const rocksdb::Slice&, const rocksdb::Slice&)>;

/// Passes the keys and values that can be read, in order.
Result<void> read_table(const LiveTable& table, const TakeEntry& take) {
    // skip_damage() seeks into a damaged block hundreds of times.
    const std::unique_ptr<rocksdb::Env> env =
        rocksdb::NewCompositeEnv(disk_files({.on_damage = {}, .remembers_damage = true}));
    rocksdb::Options options;
    options.env = env.get();
    rocksdb::SstFileReader reader(options);
    const rocksdb::Status opened = reader.Open(path_of(table).string());
    if (opened.IsCorruption() || opened.IsPathNotFound()) return {};
    LVT_TRY(repair_result(opened));
    std::unique_ptr<rocksdb::Iterator> entries = entries_of(reader);
    std::string key = table.smallestkey;
    for (entries->SeekToFirst(); entries; entries = skip_damage(reader, key)) {
        for (; entries->Valid(); entries->Next()) {
            key = entries->key().ToString();
            LVT_TRY(repair_result(take(key, entries->value())));
        }
        if (!entries->status().IsCorruption()) return repair_result(entries->status());
    }
    return {};
}

/// Writes the readable entries of the table to the database again.
Result<void> rewrite_table(const TableRepair& repair, const LiveTable& table) {
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    rocksdb::WriteBatch batch;
    LVT_TRY(read_table(table, [&](const rocksdb::Slice& key, const rocksdb::Slice& value) {
        rocksdb::Status status = batch.Put(repair.family, key, value);
        if (!status.ok() || batch.GetDataSize() < kRewriteBatchBytes) return status;
        status = repair.db.Write(options, &batch);
        batch.Clear();
        return status;
    }));
    return repair_result(repair.db.Write(options, &batch));
}

/// Above level 0, RocksDB deletes all tables within a key range together.
Result<void> replace_range(
    const TableRepair& repair, const std::vector<LiveTable>& tables, const LiveTable& range) {
    for (const LiveTable& table : tables) {
        const bool within =
            table.smallestkey >= range.smallestkey && table.largestkey <= range.largestkey;
        if (table.level > 0 && within) LVT_TRY(rewrite_table(repair, table));
    }
    LVT_TRY(repair_result(repair.flush()));
    const rocksdb::Slice first(range.smallestkey);
    const rocksdb::Slice last(range.largestkey);
    return repair_result(rocksdb::DeleteFilesInRange(&repair.db, repair.family, &first, &last));
}

#if ROCKSDB_MAJOR < 10

/// RocksDB deletes a table of level 0 only if it is the oldest one and all other levels are empty.
/// So each call replaces the oldest table.
Result<void> free_level_0(const TableRepair& repair, const LiveTable& /*damaged*/) {
    const std::vector<LiveTable> tables = idle_tables(repair);
    const LiveTable& oldest = *std::ranges::min_element(tables, {}, [](const LiveTable& table) {
        return std::tuple(-table.level, table.largest_seqno);
    });
    LVT_TRY(rewrite_table(repair, oldest));
    LVT_TRY(repair_result(repair.flush()));
#if ROCKSDB_MAJOR == 9 && ROCKSDB_MINOR >= 11
    return repair_result(repair.db.DEPRECATED_DeleteFile(oldest.name));
#else
    return repair_result(repair.db.DeleteFile(oldest.name));
#endif
}

#else

/// The keys of these tables lie between `first` and `last`, and no other table has a key there.
struct OverlappingTables {
    std::vector<LiveTable> tables;
    std::string first;
    std::string last;
};

/// Returns the smallest such group that contains `key`, with the deepest level first.
OverlappingTables tables_around(std::vector<LiveTable> tables, const std::string& key) {
    std::ranges::sort(tables, {}, &LiveTable::smallestkey);
    OverlappingTables group;
    for (LiveTable& table : tables) {
        if (group.tables.empty() || table.smallestkey > group.last) {
            if (table.smallestkey > key) break;
            group = {{}, table.smallestkey, table.largestkey};
        }
        group.last = std::max(group.last, table.largestkey);
        group.tables.push_back(std::move(table));
    }
    // RocksDB ingests a table above those that precede and overlap it.
    std::ranges::stable_sort(group.tables, std::greater(), &LiveTable::level);
    return group;
}

/// Copies what is readable into new tables in `folder`, which then replace their originals at once.
Result<void> replace_around(const TableRepair& repair, const std::string& key, const Path& folder) {
    const std::lock_guard no_writes(repair.writing);
    LVT_TRY(repair_result(repair.flush()));
    LVT_TRY(repair_result(repair.db.GetEnv()->CreateDirIfMissing(folder.string())));
    rocksdb::IngestExternalFileArg replacement;
    replacement.column_family = repair.family;
    replacement.options.move_files = true;
    replacement.options.snapshot_consistency = false;
    const auto [tables, first, last] = tables_around(idle_tables(repair), key);
    // RocksDB leaves open whether the range includes its limit, so the limit is no key.
    const std::string limit = last + '\0';
    replacement.atomic_replace_range.emplace(rocksdb::Slice(first), rocksdb::Slice(limit));
    rocksdb::SstFileWriter writer({}, repair.db.GetOptions(repair.family), repair.family);
    for (const LiveTable& table : tables) {
        if (repair.stopping) return repair_result(rocksdb::Status::ShutdownInProgress());
        const std::string copy = (folder / table.relative_filename).string();
        LVT_TRY(repair_result(writer.Open(copy)));
        bool is_empty = true;
        LVT_TRY(read_table(table, [&](const rocksdb::Slice& key, const rocksdb::Slice& value) {
            is_empty = false;
            return writer.Put(key, value);
        }));
        if (is_empty && (&table != &tables.back() || !replacement.external_files.empty())) continue;
        // RocksDB requires a table with an entry even if nothing is left.
        if (is_empty) LVT_TRY(repair_result(writer.Delete(table.smallestkey)));
        LVT_TRY(repair_result(writer.Finish()));
        replacement.external_files.push_back(copy);
    }
    LVT_TRY(repair_result(repair.db.IngestExternalFiles({replacement})));
    // This pair of calls deletes the originals, which would otherwise stay until the next flush.
    LVT_TRY(repair_result(repair.db.DisableFileDeletions()));
    return repair_result(repair.db.EnableFileDeletions());
}

/// RocksDB 10 deletes a table of level 0 only together with all tables that overlap it.
Result<void> free_level_0(const TableRepair& repair, const LiveTable& damaged) {
    const Path directory = damaged.directory;
    Result<void> replaced = replace_around(repair, damaged.smallestkey, directory / kCopiesFolder);
    remove_repair_copies(directory);
    return replaced;
}

#endif

Result<void> replace_table(const TableRepair& repair, std::uint64_t number) {
    for (;;) {
        const std::vector<LiveTable> tables = idle_tables(repair);
        const auto damaged = std::ranges::find(tables, number, &LiveTable::file_number);
        if (damaged == tables.end()) return {};
        if (damaged->level > 0) return replace_range(repair, tables, *damaged);
        LVT_TRY(free_level_0(repair, *damaged));
    }
}

}  // namespace

void remove_repair_copies(const std::filesystem::path& directory) {
    std::error_code ignored;
    std::filesystem::remove_all(directory / kCopiesFolder, ignored);
}

Result<void> repair_tables(const TableRepair& repair) {
    std::vector<std::uint64_t> damaged;
    for (const LiveTable& table : idle_tables(repair)) {
        if (repair.stopping) return repair_result(rocksdb::Status::ShutdownInProgress());
        const Result<void> checked = check_table(path_of(table));
        if (checked.has_value()) continue;
        if (checked.error().kind != ErrorKind::corrupt) return checked.error();
        damaged.push_back(table.file_number);
        if (repair.log == nullptr) continue;
        repair.log->log(
            LogLevel::warning, "{}; its readable part is kept", checked.error().message);
    }
    for (const std::uint64_t number : damaged) LVT_TRY(replace_table(repair, number));
    return {};
}

}  // namespace lvt::storage
