#include "storage/disk_room.h"

namespace lvt::storage {
namespace {

/// A waiting write gets the ballast in such pieces, because another program may take what is left.
constexpr std::uint64_t kBallastPieceBytes = std::uint64_t{1} << 20;

}  // namespace

bool DiskRoom::is_full() const { return ballast_.is_used() || journal_waits_ || chunks_wait_ > 0; }

std::uint64_t DiskRoom::usable_bytes() const {
    if (journal_waits_ || chunks_wait_ > 0) return 0;
    const Result<std::uint64_t> free = store_.fs.free_bytes(store_.options.dir);
    // A volume without a size reports no free space, and so never gets a ballast.
    if (free.has_error() || (*free == 0 && ballast_.size() == 0 && !ballast_.is_used()))
        return UINT64_MAX;
    // A quota does not show in the free space, but keeps the ballast from growing again.
    const bool has_quota = ballast_.is_used() && *free > 2 * ballast_.wanted_size();
    return (has_quota ? 0 : *free) + ballast_.size();
}

std::uint64_t DiskRoom::spare_bytes() const {
    const std::uint64_t usable = usable_bytes();
    if (usable == UINT64_MAX) return usable;
    // The next segment and the next retirement may each take a segment at once.
    const std::uint64_t kept =
        std::min(ballast_.wanted_size() / 4 * 3, 3 * store_.options.segment_bytes);
    return usable - std::min(usable, kept);
}

bool DiskRoom::make_room_for_journal() {
    if (release(store_.options.segment_bytes, 0)) return true;
    // Before the start, no client could make room.
    if (store_.phase() != Phase::running) return false;
    if (!journal_waits_.exchange(true)) {
        store_.log.log(
            LogLevel::critical,
            "the disk of {} is full: nothing is confirmed until it has room for {} bytes",
            store_.options.dir.string(),
            store_.options.segment_bytes);
    }
    return store_.pause(kFullDiskInterval, Phase::closing);
}

void DiskRoom::make_room_for_chunks() {
    // A flush must get some space too, because RocksDB deletes no table while one waits.
    const std::uint64_t segment = store_.options.segment_bytes;
    (void)release(
        store_.options.memtable_bytes, segment + std::min(segment, 2 * kBallastPieceBytes));
}

bool DiskRoom::wait_for_room(const std::string& refusal, const std::function<bool()>& try_again) {
    ++chunks_wait_;
    store_.log.log(LogLevel::error, "{}", refusal);
    bool found = false;
    while (!found) {
        const bool is_released = release(kBallastPieceBytes, store_.options.segment_bytes);
        if (!is_released && !store_.pause(kFullDiskInterval, Phase::stopping)) break;
        found = try_again();
    }
    --chunks_wait_;
    return found;
}

bool DiskRoom::release(std::uint64_t bytes, std::uint64_t rest) {
    if (!ballast_.give(bytes, rest)) return false;
    on_released_();
    return true;
}

Result<void> DiskRoom::with_room(const Operation& operation) {
    for (;;) {
        Result<void> result = operation();
        const bool full = result.has_error() && result.error().kind == ErrorKind::no_space;
        if (full && store_.fs.remove(store_.options.dir / "scratch").has_value()) continue;
        if (full && ballast_.give(store_.options.segment_bytes)) continue;
        ballast_.regain();
        return result;
    }
}

Result<void> DiskRoom::insist(const Operation& operation) {
    Result<void> result;
    const auto try_it = [&] {
        result = operation();
        return result.has_value() || result.error().kind != ErrorKind::no_space;
    };
    if (store_.is_stopping() ||
        (!try_it() && !wait_for_room(Bytes(result.error().message), try_it)))
        return Error{ErrorKind::io, "the store stops"};
    return result;
}

}  // namespace lvt::storage
