// SegmentLog::open: which segments count, what they hold, where they end, and how the journal goes on there.
//
// The commits of a segment count up to the first one of any later generation. Bytes that make no sense are a torn tail, and end the
// journal, unless something tells that the missing commit was durable: a later segment (the one before it is synced first), or an intact
// record behind it. Then they are damage, which segment_log_repair.cc looks at.

#include "storage/bad_blocks.h"
#include "storage/journal/block_file.h"
#include "storage/journal/segment_log.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

namespace lvt::storage {
namespace {

constexpr std::string_view kPrefix = "segment-";
constexpr Lsn kNoLimit{std::numeric_limits<std::uint64_t>::max()};

/// The number in "segment-12", 0 where it is another name.
std::uint64_t number_of(std::string_view name) {
    if (!name.starts_with(kPrefix)) return 0;
    name.remove_prefix(kPrefix.size());
    std::uint64_t number = 0;
    const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
    return error == std::errc() && end == name.data() + name.size() ? number : 0;
}

}  // namespace

Result<Lsn> SegmentLog::open(Lsn applied, const Visit& visit, const AcceptEnd& accept_end) {
    LVT_TRY(fs_.make_directory(options_.dir));
    // A killed process may have left names that nothing has made durable.
    LVT_TRY(fs_.sync_directory(options_.dir));
    Lsn expected{applied.value() + 1};
    for (;;) {
        LVT_TRY_ASSIGN(auto&& found, find_segments());
        LVT_TRY_ASSIGN(const std::optional<Gap>& gap, replay(found, applied, expected, visit));
        if (gap.has_value()) {
            LVT_TRY(repair(found, *gap, applied));
            continue;
        }
        last_written_ = Lsn{expected.value() - 1};
        if (accept_end) LVT_TRY(accept_end(last_written_, ends_at_bad_block(found)));
        LVT_TRY(go_on(found, expected));
        for (SegmentPtr& segment : found.headless) give_back(std::move(segment));
        for (SegmentPtr& segment : found.segments) {
            const bool used = std::find(in_use_.begin(), in_use_.end(), segment) != in_use_.end();
            if (!used) give_back(std::move(segment));
        }
        return last_written_;
    }
}

bool SegmentLog::ends_at_bad_block(const Found& found) {
    if (found.segments.empty()) return found.has_unreadable_header;
    if (found.end.closed) return false;
    const Segment& newest = *found.segments.back();
    return found.has_unreadable_header ||
           RecordScanner(*newest.file, newest.size, newest.header.generation, found.end.offset)
               .is_at_bad_block();
}

Result<SegmentLog::Found> SegmentLog::find_segments() {
    LVT_TRY_ASSIGN(const std::vector<std::string>& names, fs_.list(options_.dir));
    Found found;
    for (const std::string& name : names) {
        const std::uint64_t number = number_of(name);
        if (number == 0) continue;
        next_file_ = std::max(next_file_, number + 1);
        const auto note = [&found](const Error&) { found.has_unreadable_header = true; };
        LVT_TRY_ASSIGN(auto&& opened, open_segment(options_.dir / name, note));
        const bool headless = opened->header.generation == 0;
        (headless ? found.headless : found.segments).push_back(std::move(opened));
    }
    std::sort(
        found.segments.begin(), found.segments.end(), [](const auto& left, const auto& right) {
            return left->header.generation < right->header.generation;
        });
    // Versions that wrote the header together with the first records could lose it alone: then one more generation was in use than the
    // headers tell.
    if (!found.segments.empty()) generation_ = found.segments.back()->header.generation + 1;
    return found;
}

Result<SegmentLog::SegmentPtr> SegmentLog::open_segment(
    const Path& path, const DamageObserver& on_damage) {
    LVT_TRY_ASSIGN(auto&& file, fs_.open(path, OpenMode::existing));
    auto segment = std::make_shared<Segment>();
    segment->path = path;
    segment->file = std::make_unique<BlockFile>(std::move(file));
    LVT_TRY_ASSIGN(segment->size, segment->file->size());
    segment->sealed = true;
    char octets[kSegmentHeaderBytes];
    LVT_TRY_ASSIGN(const std::size_t got, read_past_damage(*segment->file, 0, octets, on_damage));
    const Result<SegmentHeader> header = decode_segment_header({octets, got});
    if (header.has_value()) {
        segment->header = *header;
    } else if (header.error().kind == ErrorKind::unsupported) {
        return Error{
            ErrorKind::unsupported, "cannot use " + path.string() + ": " + header.error().message};
    }
    return segment;
}

Result<std::optional<SegmentLog::Gap>> SegmentLog::replay(
    Found& found, Lsn applied, Lsn& expected, const Visit& visit) {
    in_use_.clear();
    bytes_in_use_ = 0;
    const std::size_t count = found.segments.size();
    // Where a later segment takes over.
    std::vector<Lsn> limits(count, kNoLimit);
    for (std::size_t i = count; i-- > 1;)
        limits[i - 1] = std::min(limits[i], found.segments[i]->header.first_lsn);

    // Not `expected`: that may be farther already, where a gap was closed.
    Lsn needed{applied.value() + 1};
    Gap gap{nullptr, kSegmentHeaderBytes, needed, nullptr, 0};
    for (std::size_t i = 0; i < count; ++i) {
        const SegmentPtr& segment = found.segments[i];
        if (segment->header.first_lsn >= limits[i] || limits[i] <= needed) continue;
        gap.proof = segment;
        if (segment->header.first_lsn > needed) return std::optional<Gap>(gap);
        LVT_TRY_ASSIGN(auto&& end, replay_segment(*segment, limits[i], expected, visit));
        if (end.next.value() > applied.value() + 1) use(segment, Lsn{end.next.value() - 1});
        needed = std::max(needed, end.next);
        gap = {segment, end.offset, end.next, nullptr, 0};
        found.end = end;
        if (end.next == limits[i] || end.closed) continue;
        if (i + 1 < count) {
            gap.proof = found.segments[i + 1];
            return std::optional<Gap>(gap);
        }
        LVT_TRY_ASSIGN(bool proven, prove(gap, segment, end.offset, false));
        if (proven) return std::optional<Gap>(gap);
    }
    for (const SegmentPtr& segment : found.headless) {
        gap.missing = needed;
        LVT_TRY_ASSIGN(bool proven, prove(gap, segment, kSegmentHeaderBytes, true));
        if (proven) return std::optional<Gap>(gap);
    }
    return std::optional<Gap>();
}

void SegmentLog::use(const SegmentPtr& segment, Lsn last) {
    segment->last_lsn = last;
    bytes_in_use_ += segment->size;
    in_use_.push_back(segment);
}

Result<SegmentLog::SegmentEnd> SegmentLog::replay_segment(
    Segment& segment, Lsn limit, Lsn& expected, const Visit& visit) {
    RecordScanner scanner(*segment.file, segment.size, segment.header.generation);
    SegmentEnd end{kSegmentHeaderBytes, segment.header.first_lsn, {}, false};
    while (end.next < limit) {
        LVT_TRY_ASSIGN(const std::optional<RecordScanner::Record>& record, scanner.next());
        if (!record.has_value()) break;
        const RecordHeader& header = record->header;
        if (header.kind == RecordKind::mark) {
            end.closed = header.lsn.value() + 1 == end.next.value();
            break;
        }
        if (header.lsn != end.next) break;
        while (!end.doubtful.empty() && end.doubtful.front().lsn <= header.synced_lsn)
            end.doubtful.pop_front();
        end.doubtful.push_back({header.lsn, record->offset});
        note_place(segment, {header.lsn, record->offset});
        if (header.lsn == expected) {
            LVT_TRY(visit(header.lsn, record->payload));
            expected = Lsn{expected.value() + 1};
        }
        end.next = Lsn{end.next.value() + 1};
        end.offset = scanner.offset();
    }
    return end;
}

/// Whether a record of `segment` tells that the missing commit was durable. Notes the generations that it finds.
Result<bool> SegmentLog::prove(
    Gap& gap, const SegmentPtr& segment, std::uint64_t offset, bool headless) {
    RecordScanner scanner(*segment->file, segment->size, segment->header.generation, offset);
    for (;;) {
        const Lsn synced = headless ? Lsn{0} : gap.missing;
        LVT_TRY_ASSIGN(const auto& record, scanner.find({Lsn{0}, synced, headless}));
        if (!record.has_value()) return false;
        generation_ = std::max(generation_, record->header.generation);
        if (record->header.synced_lsn < gap.missing) continue;
        gap.proof = segment;
        gap.proof_offset = record->offset;
        return true;
    }
}

/// The next commit is written behind the last one, so that a start needs no room.
///
/// Nothing that was read is trusted to be on the disk unless a later commit proves it: where a sync has failed, the kernel counts pages as clean that
/// it could not write. What is in doubt goes into a new file, as its blocks may fail again, and into the old place only where there is no room
/// for one.
Result<void> SegmentLog::go_on(const Found& found, Lsn expected) {
    if (found.segments.empty() || found.end.next != expected) return {};
    const SegmentPtr& newest = found.segments.back();
    const SegmentEnd& end = found.end;
    File& file = *newest->file;
    if (end.closed) {
        RecordScanner behind(
            file, newest->size, newest->header.generation, end.offset + kRecordHeaderBytes);
        LVT_TRY_ASSIGN(const auto& stale, behind.find({}));
        if (stale.has_value()) LVT_TRY(clear(*newest, end.offset));
    } else {
        LVT_TRY_ASSIGN(auto&& doubtful, read_doubtful(*newest, end));
        // Records that were never synced may be behind, and would count behind new ones.
        LVT_TRY(file.truncate(end.offset));
        std::uint64_t room = kSegmentHeaderBytes;
        for (const Commit& commit : doubtful) room += record_room(commit.record.size());
        Result<SegmentPtr> next = create(std::max(next_segment_bytes(), room));
        if (next.has_value()) return move_on(newest, std::move(*next), doubtful);
        if (next.error().kind != ErrorKind::no_space) return std::move(next).error();
        LVT_TRY(write_anew(*newest, end, doubtful));
    }
    LVT_TRY(file.sync_data());
    if (in_use_.empty() || in_use_.back() != newest) use(newest, last_written_);
    newest->sealed = false;
    active_ = newest;
    stage_offset_ = end.offset;
    return {};
}

Result<std::vector<SegmentLog::Commit>> SegmentLog::read_doubtful(
    const Segment& segment, const SegmentEnd& end) {
    std::vector<Commit> out;
    if (end.doubtful.empty()) return out;
    RecordScanner scanner(
        *segment.file, end.offset, segment.header.generation, end.doubtful.front().offset);
    while (scanner.offset() < end.offset) {
        LVT_TRY_ASSIGN(const auto& record, scanner.next());
        // The kernel may have dropped pages since they were replayed, and what it reads then is what the disk has.
        if (!record.has_value()) {
            return Error{
                ErrorKind::io,
                "the end of " + segment.path.string() +
                    " changed while it was read: its last sync had failed; start again"};
        }
        out.push_back({record->header.lsn, Bytes(record->payload)});
    }
    return out;
}

/// `next` takes over at the first commit that is in doubt, and has them all before its header says so: a crash leaves the old file or the new one. What
/// is left of `last` gives its room back when it is retired.
Result<void> SegmentLog::move_on(
    const SegmentPtr& last, SegmentPtr next, std::span<const Commit> doubtful) {
    const Lsn first = doubtful.empty() ? Lsn{last_written_.value() + 1} : doubtful.front().lsn;
    if (std::erase(in_use_, last) > 0) bytes_in_use_ -= last->size;
    LVT_TRY_ASSIGN(last->size, last->file->size());
    if (last->header.first_lsn < first) use(last, Lsn{first.value() - 1});
    next->header = SegmentHeader{++generation_, first};
    next->sealed = false;
    use(next, Lsn{});
    active_ = std::move(next);
    stage_offset_ = kSegmentHeaderBytes;
    if (!doubtful.empty()) {
        LVT_TRY(write(doubtful, Lsn{first.value() - 1}));
        LVT_TRY(sync());
    }
    return write_header(*active_);
}

Result<void> SegmentLog::write_anew(
    const Segment& segment, const SegmentEnd& end, std::span<const Commit> doubtful) {
    if (!doubtful.empty()) {
        const std::uint64_t offset = end.doubtful.front().offset;
        Bytes octets(end.offset - offset, '\0');
        LVT_TRY(segment.file->read(offset, octets.data(), octets.size()));
        LVT_TRY(write_to(segment, offset, octets));
    }
    return segment.file->truncate(segment.size);
}

/// Makes the rest of the file zeros, in blocks that nothing was written to yet. What is cut off needs no room, so on a full disk the file has a
/// hole there until it is written.
Result<void> SegmentLog::clear(const Segment& segment, std::uint64_t offset) {
    LVT_TRY(segment.file->truncate(offset));
    const Result<void> allocated = segment.file->allocate(segment.size);
    if (allocated.has_value() || allocated.error().kind != ErrorKind::no_space) return allocated;
    return segment.file->truncate(segment.size);
}

}  // namespace lvt::storage
