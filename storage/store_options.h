// What a store may use of the machine.
#pragma once

#include "protocol/base/clock.h"
#include "storage/fs.h"

#include <algorithm>

namespace lvt::storage {

/// With this file in the data directory, a start repairs tables that keep RocksDB from opening.
inline constexpr const char* kTableLossPermission = "without-damaged-tables";

/// An idle store keeps one segment and its ballast, which together must stay small.
inline constexpr std::uint64_t kSegmentBytesMax = std::uint64_t{32} << 20;

/// A table that RocksDB flushes has at most about this size.
inline constexpr std::uint64_t kFlushedTableBytes = 16 << 20;
/// Returns how many tables of a key space may stay as they were flushed. A read opens all of them.
constexpr std::size_t level0_tables_max(int open_tables_max) {
    constexpr std::size_t kMax = 256;
    return open_tables_max == 0 ? kMax
                                : std::min(kMax, static_cast<std::size_t>(open_tables_max) / 2);
}

struct StoreOptions {
    Path dir;
    /// Above it the oldest segments of the journal are retired into RocksDB.
    std::uint64_t journal_bytes_max = 512ull << 20;
    /// Size of one segment file.
    std::uint64_t segment_bytes = 64ull << 20;
    /// All memtables of RocksDB together.
    std::uint64_t memtable_bytes = 32ull << 20;
    /// RocksDB's block cache.
    std::uint64_t cache_bytes = 64ull << 20;
    /// JournalIndex may take this much memory for exact places.
    std::uint64_t journal_index_bytes = 16ull << 20;
    /// The largest size of the Ballast, which lets the journal go on when the disk is full; 0 = none.
    std::uint64_t ballast_bytes = 64ull << 20;
    /// The directory may take at most this much, although its file system has more; 0 = no limit.
    std::uint64_t volume_bytes = 0;
    /// RocksDB's table files that are open at once; 0 = all.
    int open_tables_max = 0;
    /// The store keeps an EndMark, so that a start notices a journal that has lost its end.
    bool marks_end = false;
    /// The time between two verifications of all tables; 0 disables them.
    Milliseconds verify_interval{0};
    /// Other nodes rely on data that this one never reads. So the first verification follows the
    /// start at once, and each one includes the journal.
    bool is_replica = false;
    /// The journal's segments and the ballast begin with a few megabytes, and grow with the data.
    bool starts_small = false;
};

/// The budgets for a volume and a memory limit of these sizes; `dir` stays empty.
StoreOptions budgets_for(std::uint64_t volume_bytes, std::uint64_t memory_bytes);

}  // namespace lvt::storage
