// CompressionChoice decides whether RocksDB's flushes compress their tables.
//
// Trying to compress costs about as much as writing, and gains nothing for bodies that are
// encrypted or compressed already. So RocksDB compresses a few blocks of every table as samples, and
// flushes compress while the latest samples have shrunk.
#pragma once

#include <rocksdb/options.h>
#include <rocksdb/table_properties.h>

#include <atomic>
#include <memory>
#include <mutex>

namespace lvt::storage {

/// Any thread may call it.
class CompressionChoice final : public rocksdb::TablePropertiesCollectorFactory {
public:
    /// Makes a family compress its tables, and report its samples to `choice`.
    static void configure(
        rocksdb::ColumnFamilyOptions& family, std::shared_ptr<CompressionChoice> choice);

    /// Changes the family's options if the samples call for it. One thread at a time may call it.
    void apply(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family);
    void add_sample(std::uint64_t bytes, std::uint64_t compressed_bytes);

    const char* Name() const override { return "leveret.compression"; }
    rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context context) override;

private:
    std::mutex mutex_;
    // These count the samples since the last decision, and are guarded by mutex_.
    std::uint64_t bytes_ = 0;
    std::uint64_t compressed_bytes_ = 0;
    std::atomic<bool> pays_{true};
    bool is_on_ = true;
};

}  // namespace lvt::storage
