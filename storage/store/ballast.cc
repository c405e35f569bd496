#include "storage/store/ballast.h"

#include <algorithm>
#include <bit>

namespace lvt::storage {
namespace {

/// The file grows only if this many times the missing space is free. The second factor applies
/// after space has been released.
constexpr std::uint64_t kFreeFactorToGrow = 4;
constexpr std::uint64_t kFreeFactorToRefill = 2;
/// btrfs frees an extent only as a whole, so the file is allocated in extents of this size.
constexpr std::uint64_t kBallastExtentBytes = 4 << 20;
/// A start creates RocksDB's manifest, log and options, a segment and the control socket.
constexpr std::uint64_t kInodesToStart = 12;
constexpr std::uint64_t kSpareInodes = 2 * kInodesToStart;

/// Returns true if most of the file occupies no blocks.
bool is_mostly_holes(File& file, std::uint64_t size) {
    const Result<std::uint64_t> occupied = file.occupied_bytes();
    return occupied.has_value() && *occupied < size / 2;
}

}  // namespace

Result<void> Ballast::adopt() {
    const std::lock_guard lock(mutex_);
    LVT_TRY_ASSIGN(const bool exists, fs_.exists(path_));
    if (!exists) return {};
    LVT_TRY_ASSIGN(const std::unique_ptr<File> file, fs_.open(path_, OpenMode::existing));
    LVT_TRY_ASSIGN(const std::uint64_t size, file->size());
    // A copy of the directory may have turned the file into holes. fill() allocates it again.
    if (is_mostly_holes(*file, size)) return fs_.remove(path_);
    if (size > bytes_) LVT_TRY(file->truncate(bytes_));
    size_ = adopted_ = std::min(size, bytes_);
    wanted_ = std::max(wanted_.load(), adopted_);
    return {};
}

void Ballast::balance_inodes() {
    const std::optional<std::uint64_t> found = fs_.free_inodes(path_.parent_path());
    if (!found) return;
    std::uint64_t free = *found;
    const Path directory = path_.parent_path() / "spare-inodes";
    const auto spare = [&](std::uint64_t number) { return directory / std::to_string(number); };
    if (free < kInodesToStart) {
        for (std::uint64_t i = kSpareInodes; i > 0 && free < kInodesToStart; --i)
            if (fs_.remove(spare(i)).has_value()) ++free;
        log_.log(
            LogLevel::critical,
            "the volume of {} has {} free inodes; {} reserved ones were released for this start",
            path_.parent_path().string(),
            *found,
            free - *found);
        return;
    }
    if (free <= kInodesToStart + kSpareInodes || fs_.make_directory(directory).has_error()) return;
    for (std::uint64_t i = 1; i <= kSpareInodes; ++i) {
        const Result<bool> exists = fs_.exists(spare(i));
        if (exists.has_value() && !*exists) (void)fs_.open(spare(i), OpenMode::create);
    }
}

bool Ballast::count_data(std::uint64_t bytes) {
    data_bytes_ += bytes;
    const std::uint64_t wanted = wanted_.load(std::memory_order_relaxed);
    // With twice the data, there is space for a second segment long before the first one is full.
    if (wanted == bytes_ || 2 * data_bytes_ <= wanted) return false;
    wanted_ = std::min(bytes_, std::bit_ceil(2 * data_bytes_));
    return true;
}

void Ballast::fill() {
    const std::lock_guard lock(mutex_);
    const std::uint64_t wanted = wanted_;
    if (size_ >= wanted) return;
    const Result<std::uint64_t> free = fs_.free_bytes(path_.parent_path());
    const std::uint64_t missing = wanted - size_;
    if (free.has_error() || *free / (used_ ? kFreeFactorToRefill : kFreeFactorToGrow) < missing)
        return;
    if (grow(wanted) && used_.exchange(false))
        log_.log(LogLevel::warning, "the disk has room again: {} is whole", path_.string());
}

void Ballast::regain() {
    const std::lock_guard lock(mutex_);
    const Result<std::uint64_t> free = fs_.free_bytes(path_.parent_path());
    if (size_ >= adopted_ || free.has_error()) return;
    // The file system needs some of the free blocks itself, so the last extent may fail.
    const std::uint64_t wanted = std::min(adopted_, size_ + *free);
    if (!grow(wanted) && wanted > size_ + kBallastExtentBytes)
        (void)grow(wanted - kBallastExtentBytes);
    if (size_ == adopted_) used_ = false;
}

bool Ballast::grow(std::uint64_t bytes) {
    const OpenMode mode = size_ == 0 ? OpenMode::create : OpenMode::existing;
    const Result<std::unique_ptr<File>> file = fs_.open(path_, mode);
    if (file.has_error()) return false;
    Result<void> grown;
    for (std::uint64_t size = size_; size < bytes && grown.has_value();) {
        size = std::min(bytes, (size / kBallastExtentBytes + 1) * kBallastExtentBytes);
        grown = (*file)->allocate(size);
    }
    // The file is synced, because a start after a power failure may need its space.
    if (grown.has_value()) grown = (*file)->sync();
    if (grown.has_value()) grown = fs_.sync_directory(path_.parent_path());
    if (grown.has_value()) {
        size_ = bytes;
        if (is_mostly_holes(**file, bytes) && !std::exchange(has_warned_, true))
            log_.log(
                LogLevel::warning,
                "the ballast {} occupies no blocks, because its file system does not reserve "
                "space. On a full disk, acknowledgements and restarts may fail. Use ext4, XFS or "
                "btrfs, or raise disk_free_limit",
                path_.string());
        return true;
    }
    // A part of the space may have been allocated.
    (void)(*file)->truncate(size_);
    if (size_ == 0) (void)fs_.remove(path_);
    return false;
}

bool Ballast::give(std::uint64_t bytes, std::uint64_t rest) {
    const std::lock_guard lock(mutex_);
    // A ballast of several extents is cut only between them.
    const std::uint64_t unit = wanted_ < kInitialBytes ? 1 : kBallastExtentBytes;
    rest = (rest + unit - 1) / unit * unit;
    if (size_ <= rest) return false;
    const std::uint64_t left = (size_ - std::min(bytes, size_ - rest)) / unit * unit;
    if (left == 0) {
        if (fs_.remove(path_).has_error()) return false;
    } else {
        const Result<std::unique_ptr<File>> file = fs_.open(path_, OpenMode::existing);
        if (file.has_error() || (*file)->truncate(left).has_error()) return false;
    }
    log_.log(
        LogLevel::critical,
        "the disk of {} is full: released {} bytes of {} to continue, {} are left",
        path_.parent_path().string(),
        size_ - left,
        path_.string(),
        left);
    size_ = left;
    used_ = true;
    return true;
}

bool Ballast::is_used() const { return used_; }

}  // namespace lvt::storage
