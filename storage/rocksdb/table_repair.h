// Removes damaged tables from an open RocksDB database and keeps every block that can be read.
#pragma once

#include "protocol/base/log_sink.h"
#include "protocol/base/result.h"

#include <rocksdb/db.h>

#include <atomic>
#include <filesystem>
#include <functional>
#include <mutex>

namespace lvt::storage {

struct TableRepair {
    rocksdb::DB& db;
    /// Each of its keys must have been written once, because old entries are written again.
    rocksdb::ColumnFamilyHandle* family = nullptr;
    /// Makes all writes durable.
    std::function<rocksdb::Status()> flush;
    /// A thread holds this mutex while it writes to the database.
    std::mutex& writing;
    /// The repair ends early when this is set.
    const std::atomic<bool>& stopping;
    /// The log may be null.
    LogSink* log = nullptr;
};

/// Verifies every table of the column family. It writes the readable entries of a damaged table
/// again and deletes the table. Requires that no new compaction starts meanwhile.
[[nodiscard]] Result<void> repair_tables(const TableRepair& repair);

/// Removes what an interrupted repair has left in the directory of a database. This must precede
/// the next repair, because the copies may be links to tables that are in use.
void remove_repair_copies(const std::filesystem::path& directory);

}  // namespace lvt::storage
