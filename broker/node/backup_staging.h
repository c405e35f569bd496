// A backup becomes a node's data in two steps. The running broker copies it to DIR/restoring and
// checks it there, so that a bad backup changes nothing. The next start moves the copy into place.
#pragma once

#include "protocol/base/log_sink.h"
#include "protocol/base/result.h"

#include <atomic>
#include <filesystem>

namespace lvt::broker {

/// A member's backup has this file if it lacks messages or definitions. It holds a JSON report.
inline constexpr const char* kBackupGapsFile = "backup-gaps";

struct BackupStaging {
    /// This is a backup, or the data directory of a broker that does not run. It is only read.
    std::filesystem::path backup;
    std::filesystem::path data_dir;
};

/// Blocks until the copy is durable, or `cancelled` is set. It leaves nothing behind if it fails.
[[nodiscard]] Result<void> stage_backup(
    const BackupStaging& staging, const std::atomic<bool>& cancelled, LogSink& log);

void discard_staged_backup(const std::filesystem::path& data_dir);

/// Replaces the node's store with the staged one. It can be repeated after an interruption.
[[nodiscard]] Result<void> adopt_staged_backup(const std::filesystem::path& data_dir);

}  // namespace lvt::broker
