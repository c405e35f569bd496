#include "storage/rocksdb/compression_choice.h"

#include <rocksdb/db.h>

#include <utility>

namespace lvt::storage {
namespace {

constexpr std::uint64_t kBlocksPerSample = 64;
constexpr std::uint64_t kSampledBytesPerDecision = std::uint64_t{512} << 10;
/// RocksDB stores a block uncompressed unless that saves one byte in this many.
constexpr std::uint64_t kSavedShare = 8;

class BlockSamples final : public rocksdb::TablePropertiesCollector {
public:
    explicit BlockSamples(CompressionChoice& choice) : choice_(choice) {}

    const char* Name() const override { return choice_.Name(); }
    /// The compressed sizes are 0 if the block is no sample.
    void BlockAdd(
        std::uint64_t bytes, std::uint64_t lz4_bytes, std::uint64_t /*zstd_bytes*/) override {
        if (lz4_bytes > 0) choice_.add_sample(bytes, lz4_bytes);
    }
    rocksdb::Status AddUserKey(
        const rocksdb::Slice& /*key*/, const rocksdb::Slice& /*value*/, rocksdb::EntryType /*type*/,
        rocksdb::SequenceNumber /*number*/, std::uint64_t /*file_size*/) override {
        return rocksdb::Status::OK();
    }
    rocksdb::Status Finish(rocksdb::UserCollectedProperties* /*properties*/) override {
        return rocksdb::Status::OK();
    }
    rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

private:
    CompressionChoice& choice_;
};

}  // namespace

void CompressionChoice::configure(
    rocksdb::ColumnFamilyOptions& family, std::shared_ptr<CompressionChoice> choice) {
    family.compression = rocksdb::kLZ4Compression;
    family.sample_for_compression = kBlocksPerSample;
    family.table_properties_collector_factories.push_back(std::move(choice));
}

void CompressionChoice::apply(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family) {
    const bool pays = pays_;
    if (std::exchange(is_on_, pays) == pays) return;
    // Compactions always compress, because their input may be compressed, and must not grow.
    const char* const levels = pays ? "kLZ4Compression" : "kNoCompression:kLZ4Compression";
    // The change has effect even if there is no space for RocksDB's record of its options.
    db.SetOptions(family, {{"compression_per_level", levels}}).PermitUncheckedError();
}

void CompressionChoice::add_sample(std::uint64_t bytes, std::uint64_t compressed_bytes) {
    const std::scoped_lock lock(mutex_);
    bytes_ += bytes;
    compressed_bytes_ += compressed_bytes;
    if (bytes_ < kSampledBytesPerDecision) return;
    pays_ = compressed_bytes_ < bytes_ - bytes_ / kSavedShare;
    bytes_ = compressed_bytes_ = 0;
}

rocksdb::TablePropertiesCollector* CompressionChoice::CreateTablePropertiesCollector(
    Context /*context*/) {
    return std::make_unique<BlockSamples>(*this).release();
}

}  // namespace lvt::storage
