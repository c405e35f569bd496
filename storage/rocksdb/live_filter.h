// RocksDB's view of LiveIndex: drops dead chunks and bodies while tables are written. Sees RocksDB's headers.
#pragma once

#include "storage/live_index.h"

#include <rocksdb/compaction_filter.h>

#include <mutex>
#include <set>

namespace lvt::storage {

/// Holds the index that filters made from now on use.
class LiveFilterFactory final : public rocksdb::CompactionFilterFactory {
public:
    enum class Of { messages, bodies };

    explicit LiveFilterFactory(Of of) : of_(of) {}

    void set_live(std::shared_ptr<const LiveIndex> live);
    /// Names entries that exist, so that a filter can skip dead ones up to them without a read.
    void set_known_keys(std::set<Bytes> keys);
    /// Returns null before the first set_live().
    std::shared_ptr<const LiveIndex> live();

    /// Returns whether a filter with this index drops the entry.
    bool drops(const LiveIndex& live, ByteView key, ByteView value) const;
    /// Returns a message of an unknown queue if the entry has no live one.
    Target last_live_message(const LiveIndex& live, ByteView key, ByteView value) const;

    const char* Name() const override { return "leveret.live"; }
    bool ShouldFilterTableFileCreation(rocksdb::TableFileCreationReason) const override {
        return true;
    }
    std::unique_ptr<rocksdb::CompactionFilter> CreateCompactionFilter(
        const rocksdb::CompactionFilter::Context&) override;

private:
    Of of_;
    std::mutex mutex_;
    std::shared_ptr<const LiveIndex> live_;
    std::set<Bytes> known_keys_;  // guarded by mutex_
};

}  // namespace lvt::storage
