#include "broker/session/body_credit.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// A connection may have read so much beyond its largest message.
constexpr std::uint64_t kReadAheadBytes = std::uint64_t{2} << 20;

}  // namespace

BodyCredit::BodyCredit(
    std::uint64_t limit_bytes, std::uint64_t message_bytes_max, std::function<void()> wake)
    : limit_bytes_(limit_bytes),
      share_bytes_max_(std::max(limit_bytes, message_bytes_max) + kReadAheadBytes),
      wake_(std::move(wake)) {}

std::uint64_t BodyCredit::used_without(std::uint64_t bytes) const {
    const std::uint64_t used = used_;
    return used - std::min(used, bytes);
}

bool BodyCredit::take(std::uint64_t bytes, std::uint64_t ceiling) {
    for (std::uint64_t used = used_; used < ceiling;)
        if (used_.compare_exchange_weak(used, used + bytes)) return true;
    return false;
}

void BodyCredit::give_back(std::uint64_t bytes) {
    const std::uint64_t used = used_ -= bytes;
    if (used < awaited_ && awaited_.exchange(0) != 0) wake_();
}

bool BodyCredit::await(std::uint64_t ceiling) {
    if (used_ < ceiling) return true;
    std::uint64_t awaited = awaited_;
    while (awaited < ceiling && !awaited_.compare_exchange_weak(awaited, ceiling)) {
    }
    // Another thread may have given credit back before it could see the ceiling.
    return used_ < ceiling;
}

void BodyCredit::set_core_bytes(std::uint64_t deferred_bytes, std::uint64_t unsynced_bytes) {
    unsynced_bytes_.store(unsynced_bytes, std::memory_order_relaxed);
    const std::uint64_t before = std::exchange(core_bytes_, deferred_bytes + unsynced_bytes);
    if (core_bytes_ > before) used_ += core_bytes_ - before;
    if (core_bytes_ < before) give_back(before - core_bytes_);
}

void BodyCredit::on_second() {
    // Closing connections helps only if they hold much of the credit.
    if (awaited_ == 0 || used_without(core_bytes_) < limit_bytes_ / 2) {
        short_seconds_ = 0;
        return;
    }
    if (short_seconds_++ % kStallSeconds != 0) return;
    check_ += short_seconds_ == 1 ? 2 : 1;
    wake_();
}

BodyShare::BodyShare(BodyCredit* credit)
    : credit_(credit), bytes_max_(credit ? credit->share_bytes_max_ : UINT64_MAX) {}

std::size_t BodyShare::take(std::size_t wanted) {
    const std::size_t bytes = std::min<std::uint64_t>(wanted, bytes_max_ - taken_bytes_);
    is_short_ = !credit_->take(bytes, ceiling());
    if (is_short_) return 0;
    taken_bytes_ += bytes;
    return bytes;
}

std::size_t BodyShare::reserve_when_short(std::size_t wanted) {
    if (const std::size_t taken = take(wanted)) return taken;
    return std::min<std::uint64_t>(wanted, kFreeBytes - std::min(kFreeBytes, bytes_));
}

void BodyShare::give_back_unused() {
    const std::uint64_t needed = bytes_ - std::min(bytes_, kFreeBytes);
    if (needed >= taken_bytes_) return;
    credit_->give_back(std::exchange(taken_bytes_, needed) - needed);
    is_worker_ &= needed > 0;
}

bool BodyShare::must_close(bool is_read) {
    if (bytes_ >= bytes_max_) return true;
    const std::uint64_t check = credit_->check_;
    const std::uint64_t earlier_check = std::exchange(check_, check);
    if (!is_read) progress_bytes_ = BodyCredit::kProgressBytesMin;
    if (check == earlier_check) return false;
    const bool has_sent = progress_bytes_ >= BodyCredit::kProgressBytesMin;
    progress_bytes_ = is_read ? 0 : BodyCredit::kProgressBytesMin;
    return check == earlier_check + 1 && !has_sent;
}

}  // namespace lvt::broker
