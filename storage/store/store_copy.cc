#include "storage/store/store_copy.h"

#include "storage/durable_file.h"
#include "storage/file_copy.h"
#include "storage/owned_entries.h"
#include "storage/rocksdb/table_check.h"

#include <algorithm>
#include <charconv>
#include <system_error>

namespace lvt::storage {
namespace {

/// This file marks the target as a copy, and holds its last commit.
constexpr const char* kMark = "copied";
/// This is the second line of that file after a salvage. Earlier versions read only the first.
constexpr std::string_view kSalvagedLine = "salvaged\n";
/// The file has this text until the copy is complete.
constexpr std::string_view kUnfinishedLine = "unfinished\n";
constexpr std::uint64_t kMarkBytesMax = 64;
constexpr std::uint64_t kSegmentBytes = 64ull << 20;

}  // namespace

StoreCopy::~StoreCopy() {
    if (!begun_ || finished_) return;
    (void)OwnedEntries(places_.target).remove({EntryRole::data});
}

void StoreCopy::clean(const Path& data_dir) {
    for (const char* const name : {"copying", "copying.tmp"})
        (void)OwnedEntries(data_dir).remove(name);
}

Result<void> StoreCopy::check_cancelled() const {
    if (!is_cancelled_()) return {};
    return Error{ErrorKind::io, "the broker stopped before the copy was complete"};
}

Result<void> StoreCopy::begin() {
    LVT_TRY(fs_.make_directory(places_.target));
    LVT_TRY_ASSIGN(const std::vector<std::string> existing, fs_.list(places_.target));
    const auto other = std::ranges::find_if_not(existing, OwnedEntries::is_made_by_file_system);
    if (other != existing.end()) {
        return Error{
            ErrorKind::invalid,
            places_.target.string() + " is not empty ('" + *other +
                "' is there): a copy needs a directory of its own"};
    }
    begun_ = true;
    return store_file(fs_, places_.target / kMark, kUnfinishedLine);
}

Result<void> StoreCopy::add_chunks(ChunkDb& db) {
    const Path source = places_.data_dir / "store";
    const Path target = places_.target / "store";
    LVT_TRY(fs_.make_directory(target));
    LVT_TRY(db.with_files([&](const ChunkDb::Files& files) -> Result<void> {
        for (const std::string& name : files.tables) {
            LVT_TRY(copy_file(source / name, target / name));
            LVT_TRY(check_table(target / name));
        }
        LVT_TRY(copy_file(source / files.manifest, target / files.manifest, files.manifest_bytes));
        return store_file(fs_, target / "CURRENT", files.manifest + "\n");
    }));
    return fs_.sync_directory(target);
}

Result<void> StoreCopy::copy_file(const Path& from, const Path& to, std::uint64_t bytes_max) {
    const auto check = [this] { return check_cancelled(); };
    return storage::copy_file(
        fs_, {.from = from, .to = to, .check_cancelled = check, .bytes_max = bytes_max});
}

Result<void> StoreCopy::add_commits(SegmentLog& log, Commits commits) {
    const Lsn after = last_ = commits.after;
    SegmentLogOptions options;
    options.dir = places_.target / "journal";
    options.segment_bytes = std::clamp(log.bytes(), std::uint64_t{1} << 20, kSegmentBytes);
    SegmentLog copy(fs_, std::move(options));
    LVT_TRY(copy.open(after, [](Lsn, ByteView) -> Result<void> { return {}; }));
    if (commits.last <= after) return {};
    LVT_TRY(log.read(after, commits.last, [&](Lsn lsn, ByteView record) -> Result<void> {
        LVT_TRY(check_cancelled());
        LVT_TRY_ASSIGN(
            Bytes kept, lsn <= commits.whole_up_to ? Bytes(record) : group_entries_of(record));
        if (kept.empty()) return {};
        last_ = Lsn{last_.value() + 1};
        const SegmentLog::Commit commit{last_, std::move(kept)};
        return copy.write({&commit, 1}, after);
    }));
    if (last_ == after) return {};
    LVT_TRY(copy.sync());
    return copy.write_mark(last_);
}

Result<void> StoreCopy::finish() {
    LVT_TRY(copy_file(places_.data_dir / "FORMAT", places_.target / "FORMAT"));
    LVT_TRY(fs_.sync_directory(places_.target));
    LVT_TRY(store_file(fs_, places_.target / kMark, std::to_string(last_.value()) + "\n"));
    if (places_.target.has_parent_path()) LVT_TRY(fs_.sync_directory(places_.target.parent_path()));
    finished_ = true;
    return {};
}

Result<std::optional<Lsn>> StoreCopy::copied_up_to(Fs& fs, const Path& data_dir) {
    const Path path = data_dir / kMark;
    LVT_TRY_ASSIGN(const std::optional<Bytes> mark, peek_file(fs, path, kMarkBytesMax));
    if (!mark) return std::optional<Lsn>();
    std::uint64_t last = 0;
    const Bytes& text = *mark;
    if (text == kUnfinishedLine)
        return Error{
            ErrorKind::invalid,
            data_dir.string() + " is what an interrupted backup has left; use a complete one"};
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), last);
    if (error != std::errc() || end == text.data() || *end != '\n')
        return Error{ErrorKind::corrupt, path.string() + " does not hold a number"};
    return std::optional<Lsn>(Lsn{last});
}

Result<bool> StoreCopy::awaits_salvage(Fs& fs, const Path& data_dir) {
    LVT_TRY_ASSIGN(const std::optional<Bytes> mark, peek_file(fs, data_dir / kMark, kMarkBytesMax));
    return mark && !mark->ends_with(kSalvagedLine);
}

Result<void> StoreCopy::mark_salvaged(Fs& fs, const Path& data_dir, Lsn last) {
    const Bytes text = std::to_string(last.value()) + "\n" + Bytes(kSalvagedLine);
    return store_file(fs, data_dir / kMark, text);
}

}  // namespace lvt::storage
