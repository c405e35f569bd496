#include "storage/store/disk_ledger.h"

namespace lvt::storage {
namespace {

/// A waiting write gets the ballast in such pieces, because another program may take what is left.
constexpr std::uint64_t kBallastPieceBytes = std::uint64_t{1} << 20;
/// Commits share a reservation until it has this size.
constexpr std::uint64_t kReservationBytes = std::uint64_t{256} << 10;

}  // namespace

void DiskLedger::reserve(Lsn lsn, std::uint64_t bytes) {
    const std::scoped_lock lock(mutex_);
    if (reservations_.empty() || reservations_.back().bytes >= kReservationBytes)
        reservations_.emplace_back();
    reservations_.back().last = lsn;
    reservations_.back().bytes += bytes;
    reserved_bytes_ += bytes;
    total_bytes_ += bytes;
}

void DiskLedger::on_retired(Lsn last) {
    const std::scoped_lock lock(mutex_);
    for (; !reservations_.empty() && reservations_.front().last <= last; reservations_.pop_front())
        reserved_bytes_ -= reservations_.front().bytes;
}

std::uint64_t DiskLedger::reserved_bytes(Lsn last) const {
    const std::scoped_lock lock(mutex_);
    if (reservations_.empty() || reservations_.back().last <= last) return reserved_bytes_;
    std::uint64_t bytes = 0;
    for (const Reservation& one : reservations_) {
        bytes += one.bytes;
        if (one.last >= last) break;
    }
    return bytes;
}

std::uint64_t DiskLedger::total_bytes() const {
    const std::scoped_lock lock(mutex_);
    return total_bytes_;
}

std::uint64_t DiskLedger::promised_bytes() const {
    return store_.options.ballast_bytes + store_.options.segment_bytes + reserved_bytes() +
           page_bytes_;
}

std::optional<std::uint64_t> DiskLedger::unreserved_bytes(std::uint64_t journal_bytes) const {
    if (journal_waits_ || chunks_wait_ > 0) return 0;
    // A write ends a reservation only after it has taken its space, so this order counts it twice
    // rather than not at all.
    const std::uint64_t promised = promised_bytes();
    const std::uint64_t ballast = ballast_.size();
    const Result<std::uint64_t> free = store_.free_bytes();
    if (free.has_error()) return std::nullopt;
    // A quota does not show in the free space, but keeps the ballast from growing again.
    if (ballast_.is_used() && *free > 2 * ballast_.wanted_size()) return 0;
    const std::uint64_t available = *free + ballast + journal_bytes;
    return available - std::min(available, promised);
}

bool DiskLedger::can_write(
    std::uint64_t bytes, bool frees_segment, std::uint64_t journal_bytes) const {
    const Result<std::uint64_t> free = store_.free_bytes();
    if (free.has_error()) return true;
    const std::uint64_t room = *free + ballast_.size();
    // What the ballast has released belongs to it again as soon as it is free.
    const std::uint64_t whole = ballast_.is_used() ? ballast_.wanted_size() : ballast_.size();
    if (bytes + kBallastPieceBytes + whole <= room) return true;
    if (!frees_segment) return false;
    // The state alone needs about one piece, and may always have it.
    if (bytes < kBallastPieceBytes) return bytes < room;
    // A program that has taken promised space may take the released ballast too.
    return promised_bytes() <= room + journal_bytes && bytes + ballast_.wanted_size() / 2 < room;
}

bool DiskLedger::make_room_for_journal() {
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

void DiskLedger::make_room_for_chunks() {
    // A flush must get some space too, because RocksDB deletes no table while one waits.
    const std::uint64_t segment = store_.options.segment_bytes;
    (void)release(
        store_.options.memtable_bytes, segment + std::min(segment, 2 * kBallastPieceBytes));
}

bool DiskLedger::wait_for_room(const std::string& refusal, const std::function<bool()>& try_again) {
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

bool DiskLedger::release(std::uint64_t bytes, std::uint64_t rest) {
    if (!ballast_.give(bytes, rest)) return false;
    on_released_();
    return true;
}

Result<void> DiskLedger::with_room(const Operation& operation) {
    for (;;) {
        Result<void> result = operation();
        const bool full = result.has_error() && result.error().kind == ErrorKind::no_space;
        if (full && store_.fs.remove(store_.options.dir / "scratch").has_value()) continue;
        if (full && ballast_.give(store_.options.segment_bytes)) continue;
        ballast_.regain();
        return result;
    }
}

Result<void> DiskLedger::insist(const Operation& operation) {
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
