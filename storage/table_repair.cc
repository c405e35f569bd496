#include "storage/table_repair.h"

#include "storage/table_check.h"

#include <boost/multiprecision/cpp_int.hpp>
#include <rocksdb/convenience.h>
#include <rocksdb/sst_file_reader.h>

#include <algorithm>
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

Result<void> repair_result(const rocksdb::Status& status) {
    if (status.ok()) return {};
    return Error{ErrorKind::io, "a damaged table cannot be repaired: " + status.ToString()};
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

/// Writes the readable entries of the table to the database again.
Result<void> rewrite_table(const TableRepair& repair, const LiveTable& table) {
    rocksdb::SstFileReader reader{rocksdb::Options()};
    const rocksdb::Status opened = reader.Open(path_of(table).string());
    if (opened.IsCorruption() || opened.IsPathNotFound()) return {};
    LVT_TRY(repair_result(opened));
    std::unique_ptr<rocksdb::Iterator> entries = entries_of(reader);
    rocksdb::WriteOptions write_options;
    write_options.disableWAL = true;
    rocksdb::WriteBatch batch;
    std::string key = table.smallestkey;
    for (entries->SeekToFirst(); entries; entries = skip_damage(reader, key)) {
        for (; entries->Valid(); entries->Next()) {
            key = entries->key().ToString();
            LVT_TRY(repair_result(batch.Put(repair.family, key, entries->value())));
            if (batch.GetDataSize() < kRewriteBatchBytes) continue;
            LVT_TRY(repair_result(repair.db.Write(write_options, &batch)));
            batch.Clear();
        }
        if (entries->status().IsCorruption()) continue;
        LVT_TRY(repair_result(entries->status()));
        break;
    }
    return repair_result(repair.db.Write(write_options, &batch));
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

/// RocksDB deletes a table of level 0 only if it is the oldest one and all other levels are empty.
Result<void> replace_oldest(const TableRepair& repair, const std::vector<LiveTable>& tables) {
    const LiveTable& oldest = *std::ranges::min_element(tables, {}, [](const LiveTable& table) {
        return std::tuple(-table.level, table.largest_seqno);
    });
    LVT_TRY(rewrite_table(repair, oldest));
    LVT_TRY(repair_result(repair.flush()));
    return repair_result(repair.db.DeleteFile(oldest.name));
}

Result<void> replace_table(const TableRepair& repair, std::uint64_t number) {
    for (;;) {
        const std::vector<LiveTable> tables = idle_tables(repair);
        const auto damaged = std::ranges::find(tables, number, &LiveTable::file_number);
        if (damaged == tables.end()) return {};
        if (damaged->level > 0) return replace_range(repair, tables, *damaged);
        LVT_TRY(replace_oldest(repair, tables));
    }
}

}  // namespace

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
