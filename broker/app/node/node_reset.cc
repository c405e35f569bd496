#include "broker/app/node/node_reset.h"

#include "broker/config/host/data_dir.h"
#include "storage/posix_fs.h"

namespace lvt::broker {
namespace {

Error fault(const std::filesystem::path& path, const std::error_code& error) {
    return Error{ErrorKind::io, fmt::format("reset: {}: {}", path.string(), error.message())};
}

}  // namespace

Result<void> mark_reset(const std::filesystem::path& data_dir) {
    storage::PosixFs fs;
    auto file = fs.open(data_dir / kResetMarkFile, storage::OpenMode::create);
    if (file.has_error()) return file.error();
    LVT_TRY((*file)->sync());
    return fs.sync_directory(data_dir);
}

Result<void> finish_reset(const std::filesystem::path& data_dir, LogSink& log) {
    std::error_code error;
    if (data_dir.empty() || !std::filesystem::exists(data_dir / kResetMarkFile, error)) return {};
    log.log(LogLevel::warning, "reset: all data in {} is removed", data_dir.string());
    storage::PosixFs fs;
    // Whoever made the mark may have been killed before it was durable; without it a crash would leave half of the data.
    LVT_TRY(fs.sync_directory(data_dir));
    for (const auto& entry : std::filesystem::directory_iterator(data_dir, error)) {
        const std::filesystem::path name = entry.path().filename();
        if (name == kResetMarkFile || name == kProtocolsMarkFile) continue;
        std::filesystem::remove_all(entry.path(), error);
        if (error) return fault(entry.path(), error);
    }
    if (error) return fault(data_dir, error);
    LVT_TRY(fs.sync_directory(data_dir));
    LVT_TRY(fs.remove(data_dir / kResetMarkFile));
    return fs.sync_directory(data_dir);
}

}  // namespace lvt::broker
