// BlockFile is a file that can bypass the page cache although its writes are not aligned.
//
//   | earlier bytes | the write ...          | zeros |       what goes to the disk
//   ^ a block begins                                 ^ a block ends
#pragma once

#include "storage/fs.h"

#include <memory>
#include <optional>

namespace lvt::storage {

/// While the file bypasses the cache, only one thread may write, and each write zeroes the rest of
/// its last block. That suits a file that is written sequentially.
class BlockFile final : public File {
public:
    explicit BlockFile(std::unique_ptr<File> file) : file_(std::move(file)) {}

    /// Offsets, sizes and buffers need no alignment. It also returns false if the file's size is
    /// not a multiple of the block size.
    bool bypass_cache(bool wanted) override;

    Result<std::size_t> read(std::uint64_t offset, char* to, std::size_t size) override;
    Result<void> write(std::uint64_t offset, ByteView bytes) override {
        return bypasses_ ? write_blocks(offset, {&bytes, 1}) : file_->write(offset, bytes);
    }
    Result<void> write_parts(std::uint64_t offset, std::span<const ByteView> parts) override {
        return bypasses_ ? write_blocks(offset, parts) : file_->write_parts(offset, parts);
    }
    Result<void> sync_data() override { return file_->sync_data(); }
    Result<void> sync() override { return file_->sync(); }
    Result<void> allocate(std::uint64_t size) override { return file_->allocate(size); }
    Result<void> truncate(std::uint64_t size) override {
        end_.reset();
        return file_->truncate(size);
    }
    Result<void> release(std::uint64_t offset, std::uint64_t size) override {
        end_.reset();
        return file_->release(offset, size);
    }
    Result<std::uint64_t> size() override { return file_->size(); }

private:
    Result<void> write_blocks(std::uint64_t offset, std::span<const ByteView> parts);
    /// Loads the bytes between the start of the offset's block and the offset into tail_.
    Result<void> find_tail(std::uint64_t offset);

    std::unique_ptr<File> file_;
    bool bypasses_ = false;
    /// These are the end of the last write, and the bytes of its last block up to there.
    std::optional<std::uint64_t> end_;
    Bytes tail_;
};

}  // namespace lvt::storage
