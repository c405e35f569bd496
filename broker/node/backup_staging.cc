#include "broker/node/backup_staging.h"

#include "broker/node/store_salvage.h"
#include "storage/file_copy.h"
#include "storage/journal/end_mark.h"
#include "storage/owned_entries.h"
#include "storage/posix_fs.h"
#include "storage/rocksdb/table_check.h"
#include "storage/store/store_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <system_error>

namespace lvt::broker {
namespace {

constexpr const char* kStagingDirectory = "restoring";

/// Damage is found when the copy is opened, so a bad block in unused space costs nothing.
Result<void> stage_file(
    storage::Fs& files, const std::filesystem::path& from, const std::filesystem::path& to,
    const std::atomic<bool>& cancelled) {
    const auto check = [&cancelled]() -> Result<void> {
        if (cancelled) return Error{ErrorKind::io, "the broker stops"};
        return {};
    };
    const Result<void> copied = storage::copy_file(
        files, {.from = from, .to = to, .check_cancelled = check, .is_verified = true});
    if (copied.has_error() && copied.error().kind == ErrorKind::no_space)
        return Error{ErrorKind::no_space, "there is no space for a copy of " + from.string()};
    LVT_TRY(copied);
    return to.extension() == ".sst" ? storage::check_table(to) : Result<void>();
}

/// Copies the broker's files in the backup's directory `name`. The copy is created even if the
/// backup lacks that directory.
Result<void> stage_directory(
    storage::Fs& files, const BackupStaging& staging, const char* name,
    const std::atomic<bool>& cancelled) {
    const std::filesystem::path to = staging.data_dir / kStagingDirectory / name;
    LVT_TRY(files.make_directory(to));
    LVT_TRY_ASSIGN(const auto names, storage::OwnedEntries(staging.backup).list_in(name));
    for (const std::string& file : names)
        LVT_TRY(stage_file(files, staging.backup / name / file, to / file, cancelled));
    return files.sync_directory(to);
}

/// Fails if the node's directory `name` has a foreign entry, because it is replaced as a whole.
Result<void> check_replaceable(
    storage::Fs& files, const std::filesystem::path& data_dir, const char* name) {
    const auto all = files.list(data_dir / name);
    if (all.has_error() && all.error().kind == ErrorKind::not_found) return {};
    if (all.has_error()) return all.error();
    LVT_TRY_ASSIGN(const auto owned, storage::OwnedEntries(data_dir).list_in(name));
    for (const std::string& entry : *all) {
        // The running store may have deleted a file between the two listings.
        std::error_code ignored;
        const std::filesystem::path path = data_dir / name / entry;
        if (!std::ranges::binary_search(owned, entry) && std::filesystem::exists(path, ignored))
            return Error{
                ErrorKind::invalid,
                fmt::format("{} does not belong to the broker: move it away", path.string())};
    }
    return {};
}

/// Salvages the staged copy, and checks that its journal has all commits that the backup has had.
Result<void> salvage_staged(
    const std::filesystem::path& backup, const std::filesystem::path& staged, LogSink& log) {
    storage::PosixFs files;
    LVT_TRY_ASSIGN(const auto mark, storage::StoreCopy::copied_up_to(files, backup));
    storage::StoreOptions options = side_store_options(staged);
    options.marks_end = true;
    LVT_TRY_ASSIGN(const auto salvaged, salvage_store(options, default_cut(backup), log));
    const storage::Lsn copied = mark.value_or(kAllCommits);
    if (copied == kAllCommits || salvaged.found >= copied) return {};
    return Error{
        ErrorKind::corrupt,
        fmt::format(
            "the journal ends with commit {}, but had {}", salvaged.found.value(), copied.value())};
}

Result<void> copy_and_salvage(
    const BackupStaging& staging, const std::atomic<bool>& cancelled, LogSink& log) {
    discard_staged_backup(staging.data_dir);
    storage::PosixFs files;
    const std::filesystem::path& backup = staging.backup;
    for (const char* const name : {"FORMAT", "journal"}) {
        LVT_TRY_ASSIGN(const bool exists, files.exists(backup / name));
        if (!exists)
            return Error{
                ErrorKind::invalid, fmt::format("it is not a backup: '{}' is missing", name)};
    }
    std::error_code ignored;
    // A backup has the file `copied`, and a broker's own directory has the two others.
    if (!std::filesystem::exists(backup / "copied", ignored) &&
        !std::filesystem::exists(backup / "last-commit", ignored) &&
        !std::filesystem::exists(backup / "lock", ignored))
        return Error{ErrorKind::invalid, "it is only a part of a backup: 'copied' is missing"};
    Result<std::unique_ptr<storage::FileLock>> lock = std::unique_ptr<storage::FileLock>();
    if (std::filesystem::exists(backup / "lock", ignored)) lock = files.lock(backup / "lock");
    // Any other error means that the directory is read-only.
    if (lock.has_error() && lock.error().kind == ErrorKind::invalid) return lock.error();
    const std::filesystem::path target = staging.data_dir / kStagingDirectory;
    LVT_TRY(files.make_directory(target));
    for (const char* const name : {"store", "journal"}) {
        LVT_TRY(check_replaceable(files, staging.data_dir, name));
        LVT_TRY(stage_directory(files, staging, name, cancelled));
    }
    LVT_TRY(stage_file(files, backup / "FORMAT", target / "FORMAT", cancelled));
    // In the copy of a stopped broker, only this mark reveals that the journal's end is missing.
    if (const char* const mark = storage::EndMark::kName; storage::OwnedEntries(backup).has(mark))
        LVT_TRY(stage_file(files, backup / mark, target / mark, cancelled));
    LVT_TRY(salvage_staged(backup, target, log));
    return files.sync_directory(staging.data_dir);
}

}  // namespace

Result<void> stage_backup(
    const BackupStaging& staging, const std::atomic<bool>& cancelled, LogSink& log) {
    const Result<void> staged = copy_and_salvage(staging, cancelled, log);
    if (staged.has_value()) return {};
    discard_staged_backup(staging.data_dir);
    // The advice in a message has to name the source, since the copy is gone.
    Error error = staged.error();
    const std::string copy = (staging.data_dir / kStagingDirectory).string();
    const std::string source = staging.backup.string();
    for (std::size_t at = error.message.find(copy); at != std::string::npos;
         at = error.message.find(copy, at + source.size()))
        error.message.replace(at, copy.size(), source);
    return error;
}

void discard_staged_backup(const std::filesystem::path& data_dir) {
    (void)storage::OwnedEntries(data_dir).remove(kStagingDirectory);
}

Result<void> adopt_staged_backup(const std::filesystem::path& data_dir) {
    storage::PosixFs files;
    const auto lock = files.lock(data_dir / "lock");
    if (lock.has_error()) return lock.error();
    const std::filesystem::path staged = data_dir / kStagingDirectory;
    const storage::OwnedEntries entries(data_dir);
    LVT_TRY(entries.remove(storage::EndMark::kName));
    LVT_TRY_ASSIGN(
        const auto names, storage::OwnedEntries(staged).list({storage::EntryRole::data}));
    for (const std::string& name : names) {
        LVT_TRY(entries.remove(name));
        LVT_TRY(files.rename(staged / name, data_dir / name));
        LVT_TRY(files.sync_directory(data_dir));
        LVT_TRY(files.sync_directory(staged));
    }
    discard_staged_backup(data_dir);
    return {};
}

}  // namespace lvt::broker
