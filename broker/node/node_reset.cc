#include "broker/node/node_reset.h"

#include "broker/config/host/data_dir.h"
#include "storage/owned_entries.h"
#include "storage/posix_fs.h"

namespace lvt::broker {

Result<void> mark_reset(const std::filesystem::path& data_dir) {
    storage::PosixFs fs;
    LVT_TRY(storage::OwnedEntries(data_dir).check_writable(kResetMarkFile));
    LVT_TRY_ASSIGN(auto file, fs.open(data_dir / kResetMarkFile, storage::OpenMode::create));
    LVT_TRY(file->sync());
    return fs.sync_directory(data_dir);
}

Result<void> finish_reset(const std::filesystem::path& data_dir, LogSink& log) {
    if (!awaits_reset(data_dir)) return {};
    log.log(LogLevel::warning, "reset: all data in {} is removed", data_dir.string());
    storage::PosixFs fs;
    // Whoever made the mark may have been killed before it was durable; without it a crash would leave half of the data.
    LVT_TRY(fs.sync_directory(data_dir));
    using enum storage::EntryRole;
    LVT_TRY(storage::OwnedEntries(data_dir).remove(
        {data, identity, disposable, set_aside, bookkeeping}));
    LVT_TRY(fs.sync_directory(data_dir));
    LVT_TRY(fs.remove(data_dir / kResetMarkFile));
    return fs.sync_directory(data_dir);
}

}  // namespace lvt::broker
