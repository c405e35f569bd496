#include "storage/rocksdb/disk_files.h"

#include "storage/posix_fs.h"

#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace lvt::storage {
namespace {

/// Repeats through PosixFs the reads of one file that have failed in RocksDB.
class SecondReader {
public:
    SecondReader(Path path, DiskFileOptions options)
        : path_(std::move(path)), options_(std::move(options)) {}

    /// Returns false unless it remembers the result of this read.
    bool recall(std::uint64_t offset, std::span<char> to, rocksdb::Slice* result) {
        if (!options_.remembers_damage) return false;
        const std::scoped_lock lock(mutex_);
        const auto known = damaged_.find({offset, to.size()});
        if (known == damaged_.end()) return false;
        *result = {to.data(), known->second.copy(to.data(), to.size())};
        return true;
    }

    rocksdb::IOStatus read(std::uint64_t offset, std::span<char> to, rocksdb::Slice* result) {
        const Result<std::unique_ptr<File>> file = PosixFs().open(path_, OpenMode::read);
        if (file.has_error()) return rocksdb::IOStatus::IOError(file.error().message);
        std::optional<Error> damage;
        const Result<std::size_t> got =
            read_past_damage(**file, offset, to, [&](const Error& error) { damage = error; });
        if (got.has_error()) return rocksdb::IOStatus::IOError(got.error().message);
        *result = {to.data(), *got};
        if (!damage) return rocksdb::IOStatus::OK();
        const std::scoped_lock lock(mutex_);
        if (options_.remembers_damage) damaged_[{offset, to.size()}] = result->ToString();
        if (options_.on_damage) std::exchange(options_.on_damage, nullptr)(*damage);
        return rocksdb::IOStatus::OK();
    }

private:
    const Path path_;
    std::mutex mutex_;
    /// mutex_ guards `on_damage` and the map, whose key is the offset and the size of a read.
    DiskFileOptions options_;
    std::map<std::pair<std::uint64_t, std::size_t>, Bytes> damaged_;
};

class DiskTable final : public rocksdb::FSRandomAccessFileOwnerWrapper {
public:
    DiskTable(std::unique_ptr<rocksdb::FSRandomAccessFile> file, Path path, DiskFileOptions options)
        : FSRandomAccessFileOwnerWrapper(std::move(file)),
          second_(std::move(path), std::move(options)) {}

    rocksdb::IOStatus Read(
        std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
        rocksdb::Slice* result, char* to, rocksdb::IODebugContext* debug) const override {
        if (second_.recall(offset, {to, size}, result)) return rocksdb::IOStatus::OK();
        const rocksdb::IOStatus status = target()->Read(offset, size, options, result, to, debug);
        return status.ok() ? status : second_.read(offset, {to, size}, result);
    }

private:
    mutable SecondReader second_;
};

/// Wraps the manifest or a small file.
class DiskSequence final : public rocksdb::FSSequentialFileOwnerWrapper {
public:
    DiskSequence(
        std::unique_ptr<rocksdb::FSSequentialFile> file, Path path, DiskFileOptions options)
        : FSSequentialFileOwnerWrapper(std::move(file)),
          second_(std::move(path), std::move(options)) {}

    rocksdb::IOStatus Read(
        std::size_t size, const rocksdb::IOOptions& options, rocksdb::Slice* result, char* to,
        rocksdb::IODebugContext* debug) override {
        has_failed_ = has_failed_ || !target()->Read(size, options, result, to, debug).ok();
        rocksdb::IOStatus status;
        if (has_failed_) status = second_.read(offset_, {to, size}, result);
        if (status.ok()) offset_ += result->size();
        return status;
    }
    rocksdb::IOStatus Skip(std::uint64_t size) override {
        offset_ += size;
        return target()->Skip(size);
    }

private:
    SecondReader second_;
    std::uint64_t offset_ = 0;
    /// After a failure, the position of RocksDB's own file is unknown.
    bool has_failed_ = false;
};

class DiskFiles final : public rocksdb::FileSystemWrapper {
public:
    explicit DiskFiles(DiskFileOptions options)
        : FileSystemWrapper(rocksdb::FileSystem::Default()), options_(std::move(options)) {}

    const char* Name() const override { return "leveret.disk"; }
    rocksdb::IOStatus NewRandomAccessFile(
        const std::string& name, const rocksdb::FileOptions& options,
        std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
        rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus status = target()->NewRandomAccessFile(name, options, out, debug);
        if (status.ok()) *out = std::make_unique<DiskTable>(std::move(*out), name, options_);
        return status;
    }
    rocksdb::IOStatus NewSequentialFile(
        const std::string& name, const rocksdb::FileOptions& options,
        std::unique_ptr<rocksdb::FSSequentialFile>* out, rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus status = target()->NewSequentialFile(name, options, out, debug);
        if (status.ok()) *out = std::make_unique<DiskSequence>(std::move(*out), name, options_);
        return status;
    }

private:
    const DiskFileOptions options_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> disk_files(DiskFileOptions options) {
    return std::make_shared<DiskFiles>(std::move(options));
}

}  // namespace lvt::storage
