#include "broker/links/transfer/transfer_position.h"

#include "broker/links/transfer/carried_message.h"

#include <algorithm>

namespace lvt::broker {

void TransferPosition::set_remaining(std::uint64_t count) {
    progress_.remaining = count;
    on_end_set_();
}

void TransferPosition::set_last_offset(std::int64_t offset) {
    progress_.last_offset = offset;
    const std::int64_t count = offset + 1 - progress_.offset.value_or(0);
    set_remaining(static_cast<std::uint64_t>(std::max<std::int64_t>(count, 0)));
}

void TransferPosition::rewind() {
    if (progress_.offset) progress_.offset = 0;
    progress_.mark.reset();
    if (std::exchange(progress_.last_offset, std::nullopt)) progress_.remaining.reset();
}

void TransferPosition::forget_stream() {
    is_queue_ = true;
    progress_.offset.reset();
    progress_.mark.reset();
    if (progress_.started_at) progress_.started_at = 0;
    for (HeldMessage& one : held_.all()) one.offset.reset();
}

void TransferPosition::doubt_queue() {
    if (progress_.started_at == 0 && !progress_.offset) progress_.started_at = 1;
}

std::optional<amqp::Table> TransferPosition::resume_arguments(
    const amqp::Table& given, Milliseconds wall_time) {
    const auto last_held = held_.empty() ? std::nullopt : held_.all().back().offset;
    if (const auto offset = last_held ? *last_held + 1 : progress_.offset)
        return without_offset(given).add_long(kOffsetKey, *offset);
    if (const std::int64_t started_at = progress_.started_at.value_or(0); started_at > 0)
        return without_offset(given).add_timestamp(
            kOffsetKey, static_cast<std::uint64_t>(started_at));
    if (options_.remembers_start && !progress_.started_at && starts_at_end(given))
        progress_.started_at = wall_time.count() / 1000;
    return std::nullopt;
}

bool TransferPosition::on_delivery(HeldMessage& one) {
    if (options_.may_be_stream && !is_queue_) one.offset = stream_offset_of(one.message);
    if (one.offset) {
        if (progress_.last_offset) {
            const std::int64_t left =
                std::max<std::int64_t>(*progress_.last_offset - *one.offset + 1, 0);
            progress_.remaining = held_.size() + static_cast<std::uint64_t>(left);
            if (left == 0) return false;
        }
        one.checksum = checksum_of(one.message);
        if (!progress_.offset) progress_.offset = one.offset;
        if (!progress_.mark) progress_.mark = StreamMark{*one.offset, one.checksum};
    }
    if (progress_.started_at) progress_.started_at = 0;
    return true;
}

/// A probe counts when the source has delivered it again.
void TransferPosition::on_moved(const HeldMessage& one) {
    if (one.offset) {
        progress_.offset = *one.offset + 1;
        progress_.mark = StreamMark{*one.offset, one.checksum};
    }
    if (!one.is_probe && progress_.remaining > 0U) --*progress_.remaining;
}

}  // namespace lvt::broker
