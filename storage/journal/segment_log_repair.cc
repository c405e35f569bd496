// These parts of SegmentLog::open handle durable commits that cannot be read. They report what
// would be lost, and continue without it if the operator permits that. Empty commits fill the gap,
// so that every version can read the repaired journal.

#include "storage/journal/segment_log.h"
#include "storage/record.h"

#include <algorithm>
#include <charconv>
#include <ctime>

namespace lvt::storage {
namespace {

constexpr std::string_view kPermission = "without-";
constexpr std::size_t kEmptyPayload = 1;
/// No segment has ever held this many commits.
constexpr std::uint64_t kCommitsMax = 1 << 24;

/// Returns the payload of a commit without effect, whose record takes `room` bytes.
Bytes empty_commit(std::uint64_t room) {
    RecordWriter out;
    const std::uint64_t payload = room - kRecordHeaderBytes;
    if (payload > record_room(kEmptyPayload) - kRecordHeaderBytes) {
        // Recovery ignores a metadata command of version 0, because it is older than any state.
        const std::size_t head = kEmptyPayload + 1 + 8 + 4;
        out.metadata(0, Bytes(payload - head, '\0'));
    }
    return out.take();
}

/// Returns when the payload's first message was published, or 0 if it has none.
std::uint64_t published_ms(ByteView payload) {
    std::uint64_t time = 0;
    (void)for_each_entry(payload, [&](const RecordEntry& entry) -> Result<void> {
        const auto* message = std::get_if<MessageEntry>(&entry);
        if (message != nullptr && time == 0) time = message->header.published_at_ms;
        return {};
    });
    return time;
}

Bytes utc(std::uint64_t ms) {
    const auto seconds = static_cast<std::time_t>(ms / 1000);
    std::tm parts{};
    char text[32];
    if (::gmtime_r(&seconds, &parts) == nullptr) return "an unknown time";
    return {text, std::strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S UTC", &parts)};
}

/// Parses the numbers of a name such as "without-3-5".
std::optional<std::pair<Lsn, Lsn>> parse_permission(std::string_view name) {
    if (!name.starts_with(kPermission)) return std::nullopt;
    name.remove_prefix(kPermission.size());
    std::uint64_t first = 0;
    std::uint64_t last = 0;
    const char* const end = name.data() + name.size();
    const auto [dash, bad_first] = std::from_chars(name.data(), end, first);
    if (bad_first != std::errc() || dash == end || *dash != '-') return std::nullopt;
    const auto [rest, bad_last] = std::from_chars(dash + 1, end, last);
    if (bad_last != std::errc() || rest != end) return std::nullopt;
    return std::pair(Lsn{first}, Lsn{last});
}

}  // namespace

bool permits_loss(std::string_view name, Lsn first, Lsn last) {
    const auto range = parse_permission(name);
    return range && range->first <= first && last <= range->second;
}

/// Describes the first readable record after a gap.
struct SegmentLog::Behind {
    Lsn next;
    /// The record is in this segment, which is the damaged one or one without a header. It is null
    /// if the record begins a later segment.
    SegmentPtr segment;
    std::uint64_t offset = 0;
    std::uint32_t generation = 0;
    std::uint64_t published_ms = 0;
};

Result<void> SegmentLog::repair(const Found& found, const Gap& gap, Lsn applied) {
    LVT_TRY_ASSIGN(auto&& behind, scan_after_gap(found, gap));
    const Lsn first = std::max(gap.missing, Lsn{applied.value() + 1});
    const Lsn last{behind.next.value() - 1};
    // Nothing is lost if the whole gap has been retired, or if only a header is damaged.
    std::optional<Path> permission;
    if (first <= last) {
        LVT_TRY_ASSIGN(const std::vector<std::string>& names, fs_.list(options_.dir));
        for (const std::string& name : names)
            if (permits_loss(name, first, last)) permission = options_.dir / name;
        if (!permission) return describe(found, gap, behind, first, last);
    }
    LVT_TRY(close_gap(found, gap, behind));
    if (!permission) return {};
    LVT_TRY(fs_.remove(*permission));
    return fs_.sync_directory(options_.dir);
}

Result<SegmentLog::Behind> SegmentLog::scan_after_gap(const Found& found, const Gap& gap) const {
    Behind behind;
    for (const SegmentPtr& segment : found.segments) {
        const Lsn begin = segment->header.first_lsn;
        if (begin <= gap.missing || (behind.next != Lsn{} && begin >= behind.next)) continue;
        behind.next = begin;
        behind.generation = segment->header.generation;
    }
    const auto scan =
        [&](const SegmentPtr& segment, std::uint64_t begin, bool headless) -> Result<void> {
        RecordScanner scanner(*segment->file, segment->size, segment->header.generation, begin);
        for (;;) {
            LVT_TRY_ASSIGN(const auto& record, scanner.find({gap.missing, Lsn{0}, headless}));
            if (!record.has_value()) return {};
            const RecordHeader& header = record->header;
            const Lsn next{header.lsn.value() + (header.kind == RecordKind::mark ? 1 : 0)};
            if (behind.next != Lsn{} && next >= behind.next) return {};
            // The missing commits must be able to fill the space before this record exactly.
            const std::uint64_t count = next.value() - gap.missing.value();
            const std::uint64_t room = record->offset - begin;
            if (count == 0 ? room != 0 : room / record_room(kEmptyPayload) < count) continue;
            behind = {
                next, segment, record->offset, header.generation, published_ms(record->payload)};
            return {};
        }
    };
    if (gap.segment != nullptr) LVT_TRY(scan(gap.segment, gap.offset, false));
    for (const SegmentPtr& segment : found.headless)
        LVT_TRY(scan(segment, kSegmentHeaderBytes, true));
    return behind;
}

Error SegmentLog::describe(
    const Found& found, const Gap& gap, const Behind& behind, Lsn first, Lsn last) const {
    const bool headless = behind.segment != nullptr && behind.segment != gap.segment;
    Bytes where = options_.dir.string() + " is damaged: a segment is missing";
    if (headless)
        where = behind.segment->path.string() + " is damaged at offset 0";
    else if (gap.segment != nullptr)
        where = gap.segment->path.string() + " is damaged at offset " + std::to_string(gap.offset);
    else if (!found.headless.empty())
        where = found.headless.front()->path.string() + " is damaged at offset 0";
    const Bytes range = std::to_string(first.value()) + "-" + std::to_string(last.value());
    const std::uint64_t count = last.value() - first.value() + 1;
    Bytes when;
    if (behind.published_ms != 0) when = ", before " + utc(behind.published_ms);
    return Error{
        ErrorKind::corrupt,
        where + ": " + std::to_string(count) + (count == 1 ? " commit" : " commits") + " (" +
            range + ") had reached the disk and cannot be read (known from " +
            gap.proof->path.string() + ", offset " + std::to_string(gap.proof_offset) +
            "); restore the data directory from a copy, or create the empty file " +
            (options_.dir / (Bytes(kPermission) + range)).string() +
            " to start without what clients published, acknowledged and declared in them" + when +
            "; everything else is kept"};
}

Result<void> SegmentLog::close_gap(const Found& found, const Gap& gap, const Behind& behind) {
    if (behind.segment != nullptr && behind.segment == gap.segment)
        return fill(*gap.segment, gap.offset, behind.offset, gap.missing, behind.next);
    if (behind.segment != nullptr) {
        behind.segment->header = {behind.generation, gap.missing};
        LVT_TRY(
            fill(*behind.segment, kSegmentHeaderBytes, behind.offset, gap.missing, behind.next));
        return write_header(*behind.segment);
    }
    const std::uint64_t count = behind.next.value() - gap.missing.value();
    const std::uint64_t room = count * record_room(kEmptyPayload);
    const bool fits =
        gap.segment != nullptr && !found.end.closed && gap.offset + room <= gap.segment->size;
    if (fits) return fill(*gap.segment, gap.offset, gap.offset + room, gap.missing, behind.next);
    // The missing file's generation was between those of its neighbours.
    const std::uint32_t generation = behind.generation - 1;
    const bool taken =
        std::any_of(found.segments.begin(), found.segments.end(), [&](const SegmentPtr& segment) {
            return segment->header.generation == generation;
        });
    if (taken || generation == 0 || count > kCommitsMax) {
        return Error{
            ErrorKind::corrupt,
            options_.dir.string() + " cannot be repaired: no segment can hold commits from " +
                std::to_string(gap.missing.value())};
    }
    LVT_TRY_ASSIGN(SegmentPtr segment, create(kSegmentHeaderBytes + room));
    segment->header = {generation, gap.missing};
    LVT_TRY(fill(*segment, kSegmentHeaderBytes, segment->size, gap.missing, behind.next));
    return write_header(*segment);
}

/// Fills all of [offset, end_offset) with the commits [first, end), which have no effect.
Result<void> SegmentLog::fill(
    const Segment& segment, std::uint64_t offset, std::uint64_t end_offset, Lsn first, Lsn end) {
    for (std::uint64_t lsn = first.value(); lsn < end.value(); ++lsn) {
        const std::uint64_t left = end.value() - lsn;
        const std::uint64_t room = (end_offset - offset) / left / 8 * 8;
        RecordHeader header;
        header.generation = segment.header.generation;
        header.lsn = Lsn{lsn};
        header.synced_lsn = Lsn{first.value() - 1};
        const Bytes payload = empty_commit(room);
        Bytes record(room, '\0');
        store_record_header(record.data(), header, ByteView(payload));
        record.replace(kRecordHeaderBytes, payload.size(), payload);
        LVT_TRY(write_to(segment, offset, record));
        offset += room;
    }
    return segment.file->sync_data();
}

}  // namespace lvt::storage
