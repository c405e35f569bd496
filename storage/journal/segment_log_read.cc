// SegmentLog's reads of durable commits, whole or in slices.

#include "storage/bad_blocks.h"
#include "storage/crc32c.h"
#include "storage/journal/segment_log.h"

#include <algorithm>
#include <limits>

namespace lvt::storage {
namespace {

/// One read of several slices has at most this size, so that they are verified while they are in
/// the processor's cache.
constexpr std::uint64_t kJoinedBytesMax = 128 * 1024;
/// A read crosses a gap of this size, or of the size of the slice behind it, to save a system call.
constexpr std::uint32_t kGapBytes = 256;

/// Returns the first slices, as far as one read should get them. Their segment ends with `last`.
std::span<const JournalSlice> first_neighbours(std::span<const JournalSlice> slices, Lsn last) {
    std::size_t count = 1;
    for (; count < slices.size(); ++count) {
        const JournalSlice& before = slices[count - 1];
        const JournalSlice& next = slices[count];
        const std::uint64_t end = before.offset + before.bytes;
        const bool follows = before.lsn <= next.lsn && next.lsn <= last && next.offset >= end;
        if (!follows || next.offset - end > std::max(kGapBytes, next.bytes)) break;
        if (next.offset + next.bytes - slices.front().offset > kJoinedBytesMax) break;
    }
    return slices.first(count);
}

}  // namespace

std::vector<SegmentLog::Extent> SegmentLog::find_extents(Lsn after, Lsn last) const {
    std::vector<Extent> extents;
    const std::lock_guard lock(mutex_);
    for (const SegmentPtr& segment : in_use_) {
        const Lsn end = segment->sealed ? std::min(last, segment->last_lsn) : last;
        if (end <= after || segment->header.first_lsn > last) continue;
        Extent extent{
            segment, {segment->header.first_lsn, kSegmentHeaderBytes}, segment->size, end};
        const std::vector<Place>& places = segment->places;
        const auto behind = [&](Lsn lsn) {
            return std::upper_bound(
                places.begin(), places.end(), lsn, [](Lsn l, const Place& p) { return l < p.lsn; });
        };
        const auto begin = behind(Lsn{after.value() + 1});
        if (begin != places.begin()) extent.begin = *std::prev(begin);
        const auto next = behind(end);
        if (next != places.end()) extent.end = next->offset;
        extents.push_back(std::move(extent));
    }
    return extents;
}

Result<void> SegmentLog::read(Lsn after, Lsn last, const Visit& visit) {
    return read(after, last, [&](const PlacedCommit& one) { return visit(one.lsn, one.own); });
}

Result<void> SegmentLog::read(Lsn after, Lsn last, const CommitVisitor& visit) {
    Lsn expected{after.value() + 1};
    for (const Extent& extent : find_extents(after, last)) {
        const Segment& segment = *extent.segment;
        RecordScanner scanner(
            *segment.file, extent.end, segment.header.generation, extent.begin.offset);
        Lsn at = extent.begin.lsn;
        while (at <= extent.last) {
            LVT_TRY_ASSIGN(const std::optional<RecordScanner::Record>& record, scanner.next());
            if (!record.has_value() || record->header.lsn != at) break;
            cache_.count_read(record->payload.size());
            if (at == expected) {
                LVT_TRY(visit({at, record->offset + kRecordHeaderBytes, record->payload}));
                expected = Lsn{at.value() + 1};
            }
            at = Lsn{at.value() + 1};
        }
    }
    if (expected > last) return {};
    return unreadable(expected);
}

Error SegmentLog::unreadable(Lsn lsn) const {
    return Error{
        ErrorKind::corrupt,
        "the journal in " + options_.dir.string() + " is damaged: commit " +
            std::to_string(lsn.value()) + " was durable and cannot be read any more"};
}

std::pair<SegmentLog::SegmentPtr, Lsn> SegmentLog::find_segment(Lsn lsn) const {
    const std::lock_guard lock(mutex_);
    for (const SegmentPtr& segment : in_use_) {
        const Lsn last =
            segment->sealed ? segment->last_lsn : Lsn{std::numeric_limits<std::uint64_t>::max()};
        if (segment->header.first_lsn <= lsn && lsn <= last) return {segment, last};
    }
    return {};
}

Result<void> SegmentLog::read(std::span<const JournalSlice> slices, const SliceVisitor& visit) {
    while (!slices.empty()) {
        const auto [segment, last] = find_segment(slices.front().lsn);
        if (!segment) return unreadable(slices.front().lsn);
        const std::span<const JournalSlice> joined = first_neighbours(slices, last);
        const std::uint64_t begin = joined.front().offset;
        const auto [buffer, data] =
            SharedBytes::allocate(joined.back().offset + joined.back().bytes - begin);
        LVT_TRY_ASSIGN(
            const std::size_t got, read_past_damage(*segment->file, begin, {data, buffer.size()}));
        cache_.count_read(got);
        for (const JournalSlice& slice : joined) {
            const ByteView entries(data + (slice.offset - begin), slice.bytes);
            if (slice.offset + slice.bytes > begin + got ||
                crc32c(slice.crc_before, entries) != slice.crc_after)
                return unreadable(slice.lsn);
            LVT_TRY(visit(buffer.share(entries)));
        }
        slices = slices.subspan(joined.size());
    }
    return {};
}

}  // namespace lvt::storage
