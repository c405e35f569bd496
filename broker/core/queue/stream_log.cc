#include "broker/core/queue/stream_log.h"

#include <utility>

namespace lvt::broker {

using storage::Seq;

namespace {

constexpr std::uint64_t kSegmentBytesMax = 1024 * 1024;
constexpr std::uint64_t kSegmentMsMax = 60'000;
/// A segment spans at most this share of the stream's age limit.
constexpr std::uint64_t kSegmentsPerAge = 16;

bool is_full(const StreamSegment& segment, const QueueSettings& settings, std::uint64_t now_ms) {
    const std::uint64_t bytes = settings.segment_bytes.value_or(kSegmentBytesMax);
    const std::uint64_t ms =
        settings.max_age_ms ? *settings.max_age_ms / kSegmentsPerAge : kSegmentMsMax;
    return segment.bytes >= std::min(bytes, kSegmentBytesMax) ||
           now_ms - segment.first_ms >= std::min(ms, kSegmentMsMax);
}

}  // namespace

void StreamLog::restore(const StreamRecord* record, Seq first, Seq end, std::uint64_t now_ms) {
    if (record) record_ = *record;
    record_.drop_below(first);
    first_ = first;
    end_ = end;
    const std::vector<StreamSegment>& segments = record_.segments();
    const Seq known = segments.empty() ? first : segments.back().end;
    if (known >= end) return;
    // A leader failed between the log entry of these messages and that of their segment. They count
    // as new, so that retention keeps them long enough, and as large as the others.
    const std::uint64_t others = std::max<std::uint64_t>(known - first, 1);
    const std::uint64_t ms = std::max(now_ms, segments.empty() ? 0 : segments.back().last_ms);
    changed_segments_.push_back(
        {known,
         end,
         ms,
         ms,
         record_.bytes() / others * (end - known),
         record_.body_bytes() / others * (end - known)});
    record_.put(changed_segments_.back());
}

Seq StreamLog::append(MessagePtr&& message, const QueueSettings& settings) {
    const std::vector<StreamSegment>& segments = record_.segments();
    // The times of segments never decrease, even if the clock does.
    const std::uint64_t ms =
        std::max(message->published_at_ms(), segments.empty() ? 0 : segments.back().last_ms);
    const bool begins = segments.empty() || is_full(segments.back(), settings, ms);
    StreamSegment segment = begins ? StreamSegment{end_, end_, ms, ms, 0, 0} : segments.back();
    segment.end = end_ + 1;
    segment.last_ms = ms;
    segment.bytes += message->head_and_body().size();
    segment.body_bytes += message->body().size();
    record_.put(segment);
    if (begins || changed_segments_.empty()) changed_segments_.emplace_back();
    changed_segments_.back() = segment;
    resident_.add(*message);
    newest_.push_back({end_, std::move(message)});
    return end_++;
}

void StreamLog::drop_below(Seq floor) {
    evict_below(floor);
    record_.drop_below(floor);
    first_ = floor;
}

bool StreamLog::set_offset(ByteView name, std::optional<std::uint64_t> offset) {
    const auto found = record_.offsets().find(name);
    if (found == record_.offsets().end() ? !offset : found->second == offset) return false;
    record_.set_offset(name, offset);
    if (!changed_names_.contains(name)) changed_names_.emplace(name);
    return true;
}

std::vector<StreamRecord::Counts> StreamLog::take_changes() {
    std::vector<StreamRecord::Counts> parts;
    for (const StreamSegment& segment : changed_segments_)
        StreamRecord::append_parts(parts, segment);
    changed_segments_.clear();
    for (const Bytes& name : std::exchange(changed_names_, {})) {
        const auto found = record_.offsets().find(name);
        const bool is_known = found != record_.offsets().end();
        StreamRecord::append_parts(
            parts, name, is_known ? std::optional(found->second) : std::nullopt);
    }
    return parts;
}

ColdRange StreamLog::range() const {
    const std::uint64_t count = end_ - first_;
    return {first_, end_, count, record_.bytes() + count * sizeof(Message), record_.body_bytes()};
}

void StreamLog::replace(Seq seq, MessagePtr copy) {
    MessagePtr& message = at(seq).message;
    resident_.remove(*message);
    resident_.add(*copy);
    message = std::move(copy);
}

void StreamLog::evict_below(Seq seq, std::uint64_t keep_bytes) {
    while (!newest_.empty() && newest_.front().seq < seq && resident_.bytes() > keep_bytes)
        resident_.remove(*newest_.pop_front().message);
}

}  // namespace lvt::broker
