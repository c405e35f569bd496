#include "storage/journal/segment.h"

#include "protocol/base/byte_reader.h"
#include "storage/bad_blocks.h"
#include "storage/crc32c.h"

#include <algorithm>
#include <cstring>

namespace lvt::storage {
namespace {

constexpr std::uint64_t kMagic = 0x4c56544a524e4c0aull;  // "LVTJRNL\n"
constexpr std::uint32_t kSegmentVersion = 1;
constexpr std::uint64_t kWindowBytes = 1024 * 1024;
/// The check sum covers everything of the record's header behind itself, and the payload.
constexpr std::size_t kCrcBytes = 4;

std::uint32_t header_crc(const char* header) {
    return crc32c(0, {header + kCrcBytes, kRecordHeaderBytes - kCrcBytes});
}

std::uint32_t record_crc(const char* header, ByteView payload) {
    return crc32c(header_crc(header), payload);
}

/// All but the check sum.
void store_fields(char* to, const RecordHeader& header, std::size_t payload_bytes) {
    store_big_endian(to + 4, static_cast<std::uint32_t>(payload_bytes));
    store_big_endian(to + 8, header.generation);
    store_big_endian(to + 12, static_cast<std::uint32_t>(header.kind));
    store_big_endian(to + 16, header.lsn.value());
    store_big_endian(to + 24, header.synced_lsn.value());
}

}  // namespace

Bytes encode_segment_header(const SegmentHeader& header) {
    Bytes out(kSegmentHeaderBytes, '\0');
    store_big_endian(out.data(), kMagic);
    store_big_endian(out.data() + 8, kSegmentVersion);
    store_big_endian(out.data() + 12, header.generation);
    store_big_endian(out.data() + 16, header.first_lsn.value());
    store_big_endian(
        out.data() + kSegmentHeaderBytes - 4,
        crc32c(0, ByteView(out).substr(0, kSegmentHeaderBytes - 4)));
    return out;
}

Result<SegmentHeader> decode_segment_header(ByteView bytes) {
    const Error damaged{ErrorKind::corrupt, "the segment's header is damaged"};
    if (bytes.size() < kSegmentHeaderBytes) return damaged;
    ByteReader in(bytes);
    if (in.u64() != kMagic) return damaged;
    const std::uint32_t version = in.u32();
    const std::uint32_t crc =
        load_big_endian<std::uint32_t>(bytes.data() + kSegmentHeaderBytes - 4);
    if (crc != crc32c(0, bytes.substr(0, kSegmentHeaderBytes - 4))) return damaged;
    if (version != kSegmentVersion) {
        return Error{
            ErrorKind::unsupported,
            "it has format version " + std::to_string(version) + "; this build knows 1"};
    }
    SegmentHeader header;
    header.generation = in.u32();
    header.first_lsn = Lsn{in.u64()};
    return header;
}

void store_record_header(char* to, const RecordHeader& header, ByteView payload) {
    store_fields(to, header, payload.size());
    store_big_endian(to, record_crc(to, payload));
}

std::uint32_t begin_record_header(char* to, const RecordHeader& header, std::size_t payload_bytes) {
    store_fields(to, header, payload_bytes);
    return header_crc(to);
}

void finish_record_header(char* to, std::uint32_t crc) { store_big_endian(to, crc); }

Result<ByteView> RecordScanner::window(std::uint64_t offset, std::uint64_t bytes) {
    const std::uint64_t end = buffer_offset_ + buffer_.size();
    if (offset < buffer_offset_ || offset + bytes > end) {
        // A large record begins in the window that its header was read with: that part is not read again.
        const std::uint64_t kept = offset >= buffer_offset_ && offset < end ? end - offset : 0;
        if (kept > 0)
            std::memmove(buffer_.data(), buffer_.data() + (offset - buffer_offset_), kept);
        buffer_.resize(kept);
        buffer_.resize(
            std::min(std::max(bytes, kWindowBytes), size_ - offset),
            boost::container::default_init);
        buffer_offset_ = offset;
        const Result<std::size_t> got =
            read_past_damage(file_, offset + kept, {buffer_.data() + kept, buffer_.size() - kept});
        buffer_.resize(kept + (got.has_value() ? *got : 0));
        if (got.has_error()) return got.error();
    }
    return ByteView(buffer_.data(), buffer_.size()).substr(offset - buffer_offset_, bytes);
}

Result<std::optional<RecordScanner::Record>> RecordScanner::record_at(
    std::uint64_t offset, const Wanted& wanted) {
    const std::optional<Record> nothing;
    if (offset + kRecordHeaderBytes > size_) return nothing;
    LVT_TRY_ASSIGN(const ByteView head, window(offset, kRecordHeaderBytes));
    if (head.size() < kRecordHeaderBytes) return nothing;
    ByteReader in(head);
    Record record;
    const std::uint32_t crc = in.u32();
    const std::uint32_t length = in.u32();
    record.header.generation = in.u32();
    record.header.kind = static_cast<RecordKind>(in.u32());
    record.header.lsn = Lsn{in.u64()};
    record.header.synced_lsn = Lsn{in.u64()};
    record.offset = offset;
    if (!wanted.any_generation && record.header.generation != generation_) return nothing;
    if (record.header.kind != RecordKind::commit && record.header.kind != RecordKind::mark)
        return nothing;
    if (record.header.synced_lsn > record.header.lsn) return nothing;
    if (record.header.lsn < wanted.lsn || record.header.synced_lsn < wanted.synced_lsn)
        return nothing;
    if (offset + kRecordHeaderBytes + length > size_) return nothing;
    LVT_TRY_ASSIGN(const ByteView all, window(offset, kRecordHeaderBytes + length));
    if (all.size() < kRecordHeaderBytes + length) return nothing;
    record.payload = all.substr(kRecordHeaderBytes);
    if (crc != record_crc(all.data(), record.payload)) return nothing;
    return std::optional<Record>(record);
}

Result<std::optional<RecordScanner::Record>> RecordScanner::next() {
    Result<std::optional<Record>> record = record_at(offset_, {});
    if (record.has_value() && record->has_value())
        offset_ += record_room((*record)->payload.size());
    return record;
}

bool RecordScanner::is_at_bad_block() {
    const auto has_bad_block = [this](Bytes& to) {
        const Result<std::size_t> got = file_.read(offset_, to.data(), to.size());
        return got.has_error() && got.error().kind == ErrorKind::corrupt;
    };
    Bytes record(kRecordHeaderBytes, '\0');
    if (has_bad_block(record)) return true;
    const std::uint64_t room = record_room(load_big_endian<std::uint32_t>(record.data() + 4));
    if (load_big_endian<std::uint32_t>(record.data() + 8) != generation_ || offset_ + room > size_)
        return false;
    record.resize(room);
    return has_bad_block(record);
}

Result<std::optional<RecordScanner::Record>> RecordScanner::find(const Wanted& wanted) {
    const auto is_candidate = [&](const char* at) {
        if (!wanted.any_generation) return load_big_endian<std::uint32_t>(at + 8) == generation_;
        const auto kind = static_cast<RecordKind>(load_big_endian<std::uint32_t>(at + 12));
        return kind == RecordKind::commit || kind == RecordKind::mark;
    };
    std::uint64_t at = offset_;
    while (at + kRecordHeaderBytes <= size_) {
        LVT_TRY_ASSIGN(const ByteView got, window(at, std::min(kWindowBytes, size_ - at)));
        const Bytes seen(got);
        if (seen.size() < kRecordHeaderBytes) break;
        std::uint64_t i = 0;
        for (; i + kRecordHeaderBytes <= seen.size(); i += 8) {
            if (!is_candidate(seen.data() + i)) continue;
            Result<std::optional<Record>> record = record_at(at + i, wanted);
            if (record.has_error()) return record;
            if (!record->has_value()) continue;
            offset_ = at + i + record_room((*record)->payload.size());
            return record;
        }
        at += i;
    }
    return std::optional<Record>();
}

}  // namespace lvt::storage
