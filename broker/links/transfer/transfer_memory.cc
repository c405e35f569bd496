#include "broker/links/transfer/transfer_memory.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

std::string too_large_text(std::uint64_t size, std::uint64_t limit) {
    return fmt::format(
        "a message of {} bytes is too large for this node's memory: links carry at most {} bytes, "
        "a quarter of vm_memory_high_watermark",
        size,
        limit);
}

void TransferMemory::begin_large_body(std::uint64_t size) {
    large_body_ = size;
    large_body_at_ = context_.clock.now().monotonic;
    largest_body_ = std::max(largest_body_, size);
}

void TransferMemory::end_large_body() {
    large_body_ = 0;
    reservation_.cancel();
}

bool TransferMemory::admit_body(std::uint64_t output_bytes) {
    return !holds_its_share() && reservation_.reserve(large_body_, held_.bytes() + output_bytes);
}

bool TransferMemory::is_full() const {
    return (holds_its_share() || context_.held_bytes > context_.held_bytes_max) && !held_.empty() &&
           !reservation_.is_reserved();
}

/// The rest of a crowded spill place is kept for the first messages of transfers. Any transfer may
/// have to wait soon, so the spilled bytes then count as memory when it reads ahead.
bool TransferMemory::holds_its_share() const {
    // A transfer reads this far beyond its first message, to get replies and to find smaller ones.
    constexpr std::uint64_t kReadAheadMin = std::uint64_t{256} * 1024;
    if (held_.bytes() > share_bytes_) return true;
    const SpillPlace& place = context_.spill_place;
    if (!place.is_crowded || held_.empty()) return false;
    return held_.bytes() - held_.all().front().bytes + large_body_ > kReadAheadMin &&
           context_.held_bytes + place.used_bytes > context_.held_bytes_max;
}

void TransferMemory::update(std::uint64_t output_bytes) {
    reserve_for(held_.bytes() - held_.spilled_bytes() + output_bytes);
}

void TransferMemory::reserve_for(std::uint64_t bytes) {
    reservation_.update(bytes);
    reloading_.update(bytes);
}

void TransferMemory::spill(bool is_refused, std::uint64_t output_bytes) {
    const Milliseconds now = context_.clock.now().monotonic;
    const bool has_failed = !context_.spill_place.error.empty();
    if (now < spill_at_ && (has_failed || !is_refused)) return;
    spill_at_ = now + HeldMessages::kWaitingAfter;
    // The properties stay in memory, but they must not keep a turn from other transfers.
    if (held_.spill()) reserve_for(output_bytes);
}

/// A disk alarm blocks the links that would free their spilled bodies. So these return to memory.
/// Those that do not fit stay, because their source might drop them.
void TransferMemory::leave_short_disk() {
    if (held_.spilled_bytes() == 0 || !context_.spill_place.is_short()) return;
    for (HeldMessage& one : held_.all()) {
        const bool fits = context_.held_bytes + one.message.body_size() <= context_.held_bytes_max;
        if (one.message.is_spilled() && (!fits || !load(one))) return;
        one.message.body_on_disk.reset();
    }
}

bool TransferMemory::reload(HeldMessage& one, std::uint64_t bytes_on_their_way) {
    // Only what is on its way counts as held, because the later messages wait for this one.
    if (!reloading_.reserve(one.message.body_size(), bytes_on_their_way)) return false;
    reloading_.cancel();
    return load(one);
}

bool TransferMemory::load(HeldMessage& one) {
    has_unreadable_ = !held_.load(one);
    if (!has_unreadable_) spill_at_ = context_.clock.now().monotonic + HeldMessages::kWaitingAfter;
    return !has_unreadable_;
}

}  // namespace lvt::broker
