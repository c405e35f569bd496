#include "broker/core/record/stream_record.h"

#include "protocol/base/byte_reader.h"

namespace lvt::broker {

using storage::Seq;

namespace {

/// A part has its kind above a small number in its seq, and a large number in its two counts. The
/// values are frozen.
enum class StreamPart : std::uint8_t {
    clear,          // The record becomes empty.
    segment_seqs,   // The numbers are `first` and `end`.
    segment_begin,  // The numbers are `first_ms` and `bytes`.
    segment_end,    // The numbers are `last_ms` and `body_bytes`. The segment is complete.
    name,           // The numbers are a position in the name, and eight bytes from there on.
    offset,         // The numbers are the name's length and its offset.
    no_offset,      // The small number is the length of a name that is forgotten.
};

constexpr int kSmallBits = 56;
constexpr std::uint64_t kSmallMask = (std::uint64_t{1} << kSmallBits) - 1;
constexpr std::uint64_t kKindMask = 31;
constexpr std::uint64_t kStreamTag = std::uint64_t{1} << 61;
constexpr std::size_t kNamePartBytes = 8;
constexpr std::size_t kOffsetNameBytesMax = 256;

StreamRecord::Counts stream_part(StreamPart kind, std::uint64_t small, std::uint64_t large) {
    return {
        kStreamTag | std::uint64_t{static_cast<std::uint8_t>(kind)} << kSmallBits |
            (small & kSmallMask),
        static_cast<std::uint32_t>(large >> 32),
        static_cast<std::uint32_t>(large)};
}

}  // namespace

bool StreamRecord::is_offset_part(storage::Seq seq) {
    const auto kind = static_cast<StreamPart>(seq >> kSmallBits & kKindMask);
    return is_part(seq) && kind >= StreamPart::name;
}

void StreamRecord::append_parts(std::vector<Counts>& out, const StreamSegment& segment) {
    out.push_back(stream_part(StreamPart::segment_seqs, segment.first, segment.end));
    out.push_back(stream_part(StreamPart::segment_begin, segment.first_ms, segment.bytes));
    out.push_back(stream_part(StreamPart::segment_end, segment.last_ms, segment.body_bytes));
}

void StreamRecord::append_parts(
    std::vector<Counts>& out, ByteView name, std::optional<std::uint64_t> offset) {
    for (std::size_t at = 0; at < name.size(); at += kNamePartBytes) {
        char bytes[kNamePartBytes] = {};
        name.copy(bytes, kNamePartBytes, at);
        out.push_back(stream_part(StreamPart::name, at, load_big_endian<std::uint64_t>(bytes)));
    }
    const StreamPart kind = offset ? StreamPart::offset : StreamPart::no_offset;
    out.push_back(stream_part(kind, name.size(), offset.value_or(0)));
}

void StreamRecord::apply(const Counts& part) {
    const std::uint64_t small = part.seq & kSmallMask;
    const std::uint64_t large = std::uint64_t{part.delivery_count} << 32 | part.return_count;
    const auto kind = static_cast<StreamPart>(part.seq >> kSmallBits & kKindMask);
    if (kind == StreamPart::clear) {
        *this = {};
    } else if (kind == StreamPart::segment_seqs) {
        segment_.first = small;
        segment_.end = large;
    } else if (kind == StreamPart::segment_begin) {
        segment_.first_ms = small;
        segment_.bytes = large;
    } else if (kind == StreamPart::segment_end) {
        segment_.last_ms = small;
        segment_.body_bytes = large;
        put(segment_);
    } else if (kind == StreamPart::name && small < kOffsetNameBytesMax) {
        name_.resize(small + kNamePartBytes);
        store_big_endian(name_.data() + small, large);
    } else if (kind == StreamPart::offset || kind == StreamPart::no_offset) {
        const ByteView name = ByteView(name_).substr(0, small);
        set_offset(name, kind == StreamPart::offset ? std::optional(large) : std::nullopt);
    }
}

void StreamRecord::append_to(std::vector<Counts>& out) const {
    out.push_back(stream_part(StreamPart::clear, 0, 0));
    for (const StreamSegment& segment : segments_) append_parts(out, segment);
    for (const auto& [name, offset] : offsets_) append_parts(out, name, offset);
}

void StreamRecord::put(const StreamSegment& segment) {
    if (segment.first >= segment.end) return;
    if (!segments_.empty() && segment.end <= segments_.back().end) return;
    while (!segments_.empty() && segments_.back().first >= segment.first) {
        bytes_ -= segments_.back().bytes;
        body_bytes_ -= segments_.back().body_bytes;
        segments_.pop_back();
    }
    segments_.push_back(segment);
    bytes_ += segment.bytes;
    body_bytes_ += segment.body_bytes;
    if (segments_.size() > kSegmentsMax) merge_smallest();
}

/// The last two segments are left alone, because a commit may still replace them.
void StreamRecord::merge_smallest() {
    const auto size_at = [&](std::size_t i) { return segments_[i].bytes + segments_[i + 1].bytes; };
    std::size_t best = 0;
    for (std::size_t i = 1; i + 3 < segments_.size(); ++i)
        if (size_at(i) < size_at(best)) best = i;
    StreamSegment& older = segments_[best];
    const StreamSegment& newer = segments_[best + 1];
    older.end = newer.end;
    older.last_ms = newer.last_ms;
    older.bytes += newer.bytes;
    older.body_bytes += newer.body_bytes;
    segments_.erase(segments_.begin() + static_cast<std::ptrdiff_t>(best) + 1);
}

void StreamRecord::drop_below(Seq floor) {
    auto kept = segments_.begin();
    for (; kept != segments_.end() && kept->first < floor; ++kept) {
        // The leader may have merged other segments than this record, so the floor can cut one.
        const bool is_cut = floor < kept->end;
        const auto share = [&](std::uint64_t of) {
            return is_cut ? of / (kept->end - kept->first) * (floor - kept->first) : of;
        };
        const std::uint64_t bytes = share(kept->bytes);
        const std::uint64_t body_bytes = share(kept->body_bytes);
        bytes_ -= bytes;
        body_bytes_ -= body_bytes;
        dropped_bytes_ += bytes;
        if (!is_cut) continue;
        kept->first = floor;
        kept->bytes -= bytes;
        kept->body_bytes -= body_bytes;
        break;
    }
    segments_.erase(segments_.begin(), kept);
}

void StreamRecord::set_offset(ByteView name, std::optional<std::uint64_t> offset) {
    const auto found = offsets_.find(name);
    if (found == offsets_.end() && offset)
        offsets_.emplace(name, *offset);
    else if (offset)
        found->second = *offset;
    else if (found != offsets_.end())
        offsets_.erase(found);
}

}  // namespace lvt::broker
