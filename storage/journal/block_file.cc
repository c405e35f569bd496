#include "storage/journal/block_file.h"

#include "storage/bad_blocks.h"

#include <algorithm>
#include <cstring>
#include <memory>

namespace lvt::storage {
namespace {

/// One read or write has at most this size, which bounds its buffer.
constexpr std::size_t kBlocksBytesMax = std::size_t{2} * 1024 * 1024;

constexpr std::size_t whole_blocks(std::size_t bytes) {
    return (bytes + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
}

/// Owns a buffer that is aligned to a block. It aligns the buffer itself, because the allocator
/// reuses plain allocations better than aligned ones.
class Blocks {
public:
    explicit Blocks(std::size_t wanted)
        : size_(std::min(whole_blocks(wanted), kBlocksBytesMax)),
          memory_(std::allocator<char>().allocate(size_ + kBlockBytes)) {}
    ~Blocks() { std::allocator<char>().deallocate(memory_, size_ + kBlockBytes); }
    Blocks(const Blocks&) = delete;
    Blocks& operator=(const Blocks&) = delete;

    char* data() const {
        return memory_ + kBlockBytes - reinterpret_cast<std::uintptr_t>(memory_) % kBlockBytes;
    }
    std::size_t size() const { return size_; }

private:
    std::size_t size_;
    char* memory_;
};

}  // namespace

bool BlockFile::bypass_cache(bool wanted) {
    if (wanted == bypasses_) return bypasses_;
    if (wanted) {
        const Result<std::uint64_t> bytes = size();
        if (bytes.has_error() || *bytes % kBlockBytes != 0) return false;
    }
    end_.reset();
    bypasses_ = file_->bypass_cache(wanted);
    return bypasses_;
}

Result<std::size_t> BlockFile::read(std::uint64_t offset, char* to, std::size_t size) {
    if (!bypasses_) return file_->read(offset, to, size);
    const Blocks blocks(offset % kBlockBytes + size);
    std::optional<Error> damage;
    const auto note = [&damage](const Error& error) { damage = damage.value_or(error); };
    std::size_t done = 0;
    while (done < size) {
        const std::size_t before = (offset + done) % kBlockBytes;
        const std::size_t asked = std::min(whole_blocks(before + size - done), blocks.size());
        LVT_TRY_ASSIGN(
            const std::size_t got,
            read_past_damage(*file_, offset + done - before, {blocks.data(), asked}, note));
        const std::size_t useful = std::min(got - std::min(got, before), size - done);
        std::memcpy(to + done, blocks.data() + before, useful);
        done += useful;
        if (got < asked) break;
    }
    if (damage) return *std::move(damage);
    return done;
}

Result<void> BlockFile::find_tail(std::uint64_t offset) {
    if (std::exchange(end_, std::nullopt) == offset) return {};
    tail_.assign(offset % kBlockBytes, '\0');
    LVT_TRY(read_past_damage(*this, offset - tail_.size(), tail_));
    return {};
}

Result<void> BlockFile::write_blocks(std::uint64_t offset, std::span<const ByteView> parts) {
    std::size_t bytes = 0;
    for (const ByteView part : parts) bytes += part.size();
    if (bytes == 0) return {};
    LVT_TRY(find_tail(offset));
    const Blocks blocks(tail_.size() + bytes);
    std::uint64_t at = offset - tail_.size();
    std::size_t filled = tail_.copy(blocks.data(), tail_.size());
    for (ByteView part : parts) {
        while (!part.empty()) {
            if (filled == blocks.size()) {
                LVT_TRY(file_->write(at, {blocks.data(), filled}));
                at += std::exchange(filled, 0);
            }
            const std::size_t taken = part.copy(blocks.data() + filled, blocks.size() - filled);
            part.remove_prefix(taken);
            filled += taken;
        }
    }
    std::memset(blocks.data() + filled, 0, whole_blocks(filled) - filled);
    LVT_TRY(file_->write(at, {blocks.data(), whole_blocks(filled)}));
    tail_.assign(blocks.data() + filled - filled % kBlockBytes, filled % kBlockBytes);
    end_ = offset + bytes;
    return {};
}

}  // namespace lvt::storage
