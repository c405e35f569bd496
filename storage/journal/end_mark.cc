#include "storage/journal/end_mark.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"
#include "storage/crc32c.h"
#include "storage/journal/segment_log.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::storage {
namespace {

constexpr std::uint8_t kEndMarkVersion = 1;
constexpr std::size_t kEndMarkBytes = 13;

Bytes encode_end_mark(Lsn lsn) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.u8(kEndMarkVersion);
    out.u64(lsn.value());
    out.u32(crc32c(0, bytes));
    return bytes;
}

}  // namespace

Lsn EndMark::load() {
    Result<std::unique_ptr<File>> file = fs_.open(directory_ / kName, OpenMode::existing);
    if (file.has_error()) return {};
    file_ = std::move(*file);
    Bytes bytes(kEndMarkBytes, '\0');
    if (file_->read(0, bytes.data(), bytes.size()).has_error()) return {};
    const Lsn lsn{ByteReader(ByteView(bytes).substr(1)).u64()};
    return bytes == encode_end_mark(lsn) ? lsn : Lsn{};
}

Path EndMark::find_permission(Lsn first, Lsn last) const {
    const Result<std::vector<std::string>> names = fs_.list(directory_ / "journal");
    if (names.has_error()) return {};
    for (const std::string& name : *names)
        if (permits_loss(name, first, last)) return directory_ / "journal" / name;
    return {};
}

Result<void> EndMark::check(Lsn last, bool is_at_bad_block) {
    const Lsn marked = load();
    if (marked <= last && !is_at_bad_block) return {};
    const Lsn first{last.value() + 1};
    const Lsn end = std::max(first, marked);
    permission_ = find_permission(first, end);
    if (!permission_.empty()) return {};
    const std::string evidence =
        marked > last
            ? fmt::format("had reached the disk (known from {})", (directory_ / kName).string())
            : "and later ones may be in a block that cannot be read";
    return Error{
        ErrorKind::corrupt,
        fmt::format(
            "{0} is damaged: its end is missing. The commits {1}-{2} {3}; restore the data "
            "directory from a copy, or create the empty file {0}/without-{1}-{2} to start without "
            "what clients published, acknowledged and declared in them; everything else is kept",
            (directory_ / "journal").string(),
            first.value(),
            end.value(),
            evidence)};
}

Result<void> EndMark::restart_at(Lsn last) {
    value_ = last;
    const Result<void> written = write();
    if (permission_.empty()) return {};
    LVT_TRY(written);
    LVT_TRY(file_->sync_data());
    LVT_TRY(fs_.remove(permission_));
    return fs_.sync_directory(permission_.parent_path());
}

void EndMark::advance(Lsn durable) {
    if (durable <= value_) return;
    value_ = durable;
    (void)write();
}

Result<void> EndMark::write() {
    if (!file_) {
        LVT_TRY_ASSIGN(file_, fs_.open(directory_ / kName, OpenMode::create));
    }
    return file_->write(0, encode_end_mark(value_));
}

}  // namespace lvt::storage
