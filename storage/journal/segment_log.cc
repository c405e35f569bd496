#include "storage/journal/segment_log.h"

#include "protocol/base/assert.h"
#include "storage/journal/block_file.h"

#include <algorithm>
#include <bit>

namespace lvt::storage {
namespace {

constexpr char kSegmentPrefix[] = "segment-";
/// So much is copied together for one write; payloads that stay where they lie come on top.
constexpr std::size_t kStageBytes = 256 * 1024;
/// A payload from this size on is written from where it lies instead of being copied beside its header.
constexpr std::size_t kCopyBytesMax = 32 * 1024;
/// How far apart the places are that a read can begin at.
constexpr std::uint64_t kPlaceBytes = 32 * 1024;

}  // namespace

Result<void> SegmentLog::write(std::span<const Commit> commits, Lsn synced) {
    for (const Commit& commit : commits) {
        const std::uint64_t room = record_room(commit.record.size());
        const bool fits = active_ != nullptr && end_offset() + room <= active_->size;
        if (!fits) LVT_TRY(roll(commit.lsn, room));
        note_place(*active_, {commit.lsn, end_offset()}, room);
        cache_.count_written(room, commit.seldom_read);
        RecordHeader header;
        header.generation = active_->header.generation;
        header.lsn = commit.lsn;
        header.synced_lsn = synced;
        LVT_TRY(append(header, commit.record, options_.checksum));
        last_written_ = commit.lsn;
    }
    return flush_stage();
}

Result<void> SegmentLog::append(
    const RecordHeader& header, const Spread& payload, const PayloadChecksum& checksum) {
    char octets[kRecordHeaderBytes];
    const PlacedCommit placed{
        header.lsn, end_offset() + kRecordHeaderBytes, payload.own(), payload.lent()};
    const std::uint32_t crc = begin_record_header(octets, header, payload.size());
    finish_record_header(octets, checksum ? checksum(crc, placed) : placed.checksum(crc));
    stage_.append(octets, sizeof octets);
    payload.for_each_part([this](ByteView part) {
        if (part.size() <= kCopyBytesMax) {
            stage_.append(part);
        } else {
            stage_lent_.push_back({stage_.size(), part});
            stage_lent_bytes_ += part.size();
        }
    });
    stage_.append(record_room(payload.size()) - kRecordHeaderBytes - payload.size(), '\0');
    return stage_.size() >= kStageBytes ? flush_stage() : Result<void>();
}

Result<void> SegmentLog::flush_stage() {
    if (stage_.empty()) return {};
    if (stage_lent_.empty()) {
        LVT_TRY(write_to(*active_, stage_offset_, stage_));
    } else {
        std::vector<ByteView> parts;
        for_each_part(stage_, stage_lent_, [&](ByteView part) { parts.push_back(part); });
        LVT_TRY(write_to(*active_, stage_offset_, parts));
    }
    stage_offset_ = end_offset();
    stage_.clear();
    stage_lent_.clear();
    stage_lent_bytes_ = 0;
    return {};
}

Result<void> SegmentLog::write_to(
    const Segment& segment, std::uint64_t offset, std::span<const ByteView> parts) {
    for (;;) {
        Result<void> written = parts.size() == 1 ? segment.file->write(offset, parts.front())
                                                 : segment.file->write_parts(offset, parts);
        if (written.has_value() || !can_try_again(written.error())) return written;
    }
}

Result<void> SegmentLog::write_header(const Segment& segment) {
    LVT_TRY(write_to(segment, 0, encode_segment_header(segment.header)));
    return segment.file->sync_data();
}

bool SegmentLog::can_try_again(const Error& error) const {
    return error.kind == ErrorKind::no_space && options_.make_room && options_.make_room();
}

Result<void> SegmentLog::sync() { return active_ ? active_->file->sync_data() : Result<void>(); }

Result<void> SegmentLog::write_mark(Lsn last) {
    if (active_ == nullptr) return {};
    if (stage_offset_ + kRecordHeaderBytes > active_->size) return {};
    RecordHeader header;
    header.generation = active_->header.generation;
    header.kind = RecordKind::mark;
    header.lsn = last;
    header.synced_lsn = last;
    LVT_TRY(append(header, {}));
    LVT_TRY(flush_stage());
    return sync();
}

std::uint64_t SegmentLog::next_segment_bytes() const {
    const std::uint64_t wanted = std::max(options_.first_segment_bytes, std::bit_floor(bytes()));
    return std::min(wanted, options_.segment_bytes);
}

Result<void> SegmentLog::roll(Lsn first_lsn, std::uint64_t room) {
    LVT_TRY(flush_stage());
    if (active_ != nullptr) {
        // What follows must not be on the disk without what was before it.
        LVT_TRY(active_->file->sync_data());
        const std::lock_guard lock(mutex_);
        active_->sealed = true;
        active_->last_lsn = last_written_;
    }
    const std::uint64_t size = std::max(next_segment_bytes(), kSegmentHeaderBytes + room);
    SegmentPtr next = take_free(size);
    while (next == nullptr) {
        Result<SegmentPtr> made = create(size);
        if (made.has_value())
            next = std::move(*made);
        else if (can_try_again(made.error()))
            next = take_free(size);  // A retirement may have ended meanwhile.
        else
            return std::move(made).error();
    }
    next->header = SegmentHeader{++generation_, first_lsn};
    next->sealed = false;
    next->places.clear();
    // Nobody reads it yet. So reads and writes with and without the cache never meet in one file, which Linux advises against.
    next->file->bypass_cache(cache_.begin_segment());
    // Before any record: without it nobody would know that the generation has been used, and it would be given again.
    LVT_TRY(write_header(*next));
    active_ = next;
    stage_offset_ = kSegmentHeaderBytes;
    const std::lock_guard lock(mutex_);
    bytes_in_use_ += next->size;
    in_use_.push_back(std::move(next));
    return {};
}

SegmentLog::SegmentPtr SegmentLog::take_free(std::uint64_t size) {
    const std::lock_guard lock(mutex_);
    const auto at = std::find_if(
        free_.begin(), free_.end(), [size](const SegmentPtr& s) { return s->size >= size; });
    if (at == free_.end()) return nullptr;
    SegmentPtr segment = std::move(*at);
    free_.erase(at);
    bytes_free_ -= segment->size;
    return segment;
}

Result<SegmentLog::SegmentPtr> SegmentLog::create(std::uint64_t size) {
    auto segment = std::make_shared<Segment>();
    segment->path = options_.dir / (kSegmentPrefix + std::to_string(next_file_++));
    segment->size = size;
    LVT_TRY_ASSIGN(auto&& file, fs_.open(segment->path, OpenMode::create));
    segment->file = std::make_unique<BlockFile>(std::move(file));
    Result<void> made = segment->file->allocate(size);
    if (made.has_value()) made = segment->file->sync();
    if (made.has_value()) made = fs_.sync_directory(options_.dir);
    if (made.has_error()) {
        (void)fs_.remove(segment->path);
        return std::move(made).error();
    }
    return segment;
}

void SegmentLog::note_place(Segment& segment, Place place, std::uint64_t room) {
    // Only the caller's thread adds to them.
    const bool near =
        !segment.places.empty() && place.offset - segment.places.back().offset < kPlaceBytes;
    // A read of what stands before a large record ends there.
    if (near && room < kPlaceBytes) return;
    const std::lock_guard lock(mutex_);
    segment.places.push_back(place);
}

void SegmentLog::recycle(Lsn last) {
    for (;;) {
        SegmentPtr segment;
        {
            const std::lock_guard lock(mutex_);
            if (in_use_.empty()) return;
            const SegmentPtr& oldest = in_use_.front();
            if (!oldest->sealed || oldest->last_lsn > last) return;
            segment = oldest;
            in_use_.pop_front();
            bytes_in_use_ -= segment->size;
        }
        give_back(std::move(segment));
    }
}

void SegmentLog::give_back(SegmentPtr segment) {
    {
        const std::lock_guard lock(mutex_);
        // As many as there are when the budget is exceeded: a file that is written again costs the system less than a new one.
        const bool fits = bytes_in_use_ + bytes_free_ <= options_.bytes_max;
        if (fits && segment->size == options_.segment_bytes) {
            bytes_free_ += segment->size;
            free_.push_back(std::move(segment));
            return;
        }
    }
    // Where it cannot be removed it stays and is found to be free at the next start.
    (void)fs_.remove(segment->path);
}

void SegmentLog::drop_spares() {
    while (const SegmentPtr segment = take_free(0)) (void)fs_.remove(segment->path);
}

std::optional<Lsn> SegmentLog::target_of_retirement() const {
    const std::lock_guard lock(mutex_);
    if (bytes_in_use_ <= options_.bytes_max) return std::nullopt;
    std::optional<Lsn> target;
    std::uint64_t left = bytes_in_use_;
    for (const SegmentPtr& segment : in_use_) {
        if (!segment->sealed || left <= options_.bytes_max / 4 * 3) break;
        left -= segment->size;
        target = segment->last_lsn;
    }
    return target;
}

std::optional<Lsn> SegmentLog::next_segment_end(Lsn after) const {
    const std::lock_guard lock(mutex_);
    for (const SegmentPtr& segment : in_use_)
        if (segment->sealed && segment->last_lsn > after) return segment->last_lsn;
    return std::nullopt;
}

std::uint64_t SegmentLog::bytes() const {
    const std::lock_guard lock(mutex_);
    return bytes_in_use_;
}

std::uint64_t SegmentLog::spare_bytes() const {
    const std::lock_guard lock(mutex_);
    return bytes_free_;
}

}  // namespace lvt::storage
