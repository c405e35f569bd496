// TableSweeper frees the space of settled messages. It rewrites each table of which a quarter is
// dead, so a freed byte costs at most three written ones, and a live table is never rewritten.
//
// A table has a property with samples of its entries, from which its dead share is estimated.
// docs/internals/disk-format.md specifies it.
#pragma once

#include "storage/rocksdb/live_filter.h"

#include <rocksdb/db.h>
#include <rocksdb/table_properties.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

namespace lvt::storage {

/// Returns the collector that adds the samples to each new table.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> make_table_sampler(
    LiveFilterFactory::Of of);

/// Sweeps one column family. Only one thread at a time may use it.
class TableSweeper {
public:
    struct Sample {
        Bytes key;
        /// The entry holds this message. While the message is live, the entry is not read.
        Target witness;
        bool is_dead = false;
    };

    /// The references must outlive the sweeper. `free_bytes` returns the space left for rewrites.
    TableSweeper(
        rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, LiveFilterFactory& filter,
        std::function<std::uint64_t(bool is_thorough)> free_bytes)
        : db_(db), family_(family), filter_(filter), free_bytes_(std::move(free_bytes)) {}

    /// Rewrites the tables that are due, starting with those that need the least free space. It
    /// returns `Aborted` if a compaction has taken one of them, so that the caller must try again.
    /// A damaged table is reported once and then left alone.
    /// In a thorough sweep, any dead share makes a table due.
    rocksdb::Status sweep(bool is_thorough);
    /// Merges small neighbours in level 0, all of whose tables a read holds open. That is needed
    /// while RocksDB does not compact by itself. It must follow a sweep, and has the same results.
    /// Tables of a usual size are merged only if there are more than `tables_max`.
    rocksdb::Status merge_small_tables(std::size_t tables_max);

private:
    struct Table {
        std::vector<Sample> samples;
        /// An earlier version has written the table, so `samples` has only its two ends.
        bool lacks_samples = false;
        bool is_damaged = false;
        /// A merge of this table and its neighbours has met damage.
        bool resists_merge = false;
    };
    struct DueTable {
        std::uint64_t live_bytes = 0;
        rocksdb::LiveFileMetaData file;
    };

    std::vector<DueTable> find_due_tables(bool is_thorough);
    /// Returns nothing if the table cannot be opened.
    std::optional<Table> load(const rocksdb::LiveFileMetaData& file) const;
    /// Returns the neighbours in level 0 that are the cheapest to merge, or none if that is not due.
    std::vector<rocksdb::SstFileMetaData> find_small_tables(std::size_t tables_max);
    bool has_ample_room_for(std::uint64_t bytes) const { return free_bytes_(false) >= 2 * bytes; }
    void update(Sample& sample, const LiveIndex& live);
    rocksdb::Status rewrite(const std::vector<std::string>& names, int level);

    rocksdb::DB& db_;
    rocksdb::ColumnFamilyHandle* family_;
    LiveFilterFactory& filter_;
    std::function<std::uint64_t(bool is_thorough)> free_bytes_;
    /// The key is the table's file number.
    std::map<std::uint64_t, Table> tables_;
};

}  // namespace lvt::storage
