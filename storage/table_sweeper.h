// TableSweeper frees the space of settled messages. It rewrites each table of which a quarter is
// dead, so a freed byte costs at most three written ones, and a live table is never rewritten.
//
// A table has a property with samples of its entries, from which its dead share is estimated.
// docs/internals/disk-format.md specifies it.
#pragma once

#include "storage/live_filter.h"

#include <rocksdb/db.h>
#include <rocksdb/table_properties.h>

#include <cstdint>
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

    /// The arguments must outlive the sweeper.
    TableSweeper(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, LiveFilterFactory& filter)
        : db_(db), family_(family), filter_(filter) {}

    /// Rewrites the tables that are due, starting with those that need the least free space. It
    /// returns `Aborted` if a compaction has taken one of them, so that the caller must try again.
    /// A damaged table is reported once and then left alone.
    /// In a thorough sweep, any dead share makes a table due.
    rocksdb::Status sweep(bool is_thorough);

private:
    struct Table {
        std::vector<Sample> samples;
        /// An earlier version has written the table, so `samples` has only its two ends.
        bool lacks_samples = false;
        bool is_damaged = false;
    };
    struct DueTable {
        std::uint64_t live_bytes = 0;
        rocksdb::LiveFileMetaData file;
    };

    std::vector<DueTable> find_due_tables(bool is_thorough);
    /// Returns nothing if the table cannot be opened.
    std::optional<Table> load(const rocksdb::LiveFileMetaData& file) const;
    bool has_ample_room_for(const rocksdb::LiveFileMetaData& file) const;
    void update(Sample& sample, const LiveIndex& live);
    rocksdb::Status rewrite(const rocksdb::LiveFileMetaData& file);

    rocksdb::DB& db_;
    rocksdb::ColumnFamilyHandle* family_;
    LiveFilterFactory& filter_;
    /// The key is the table's file number.
    std::map<std::uint64_t, Table> tables_;
};

}  // namespace lvt::storage
