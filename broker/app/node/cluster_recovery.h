// Makes the survivor of a lost majority the only member of a new cluster (`recover_cluster`).
//
// The running broker only writes a mark and restarts. The start does the work before it contacts
// any peer, and does it again if it is interrupted.
#pragma once

#include "protocol/base/log_sink.h"
#include "protocol/base/random.h"
#include "protocol/base/result.h"
#include "storage/store_options.h"

#include <filesystem>

namespace lvt::broker {

/// The mark is durable when this returns.
[[nodiscard]] Result<void> mark_cluster_recovery(const std::filesystem::path& data_dir);

/// Does nothing unless the data directory is marked. Requires that the store is not open.
[[nodiscard]] Result<void> finish_cluster_recovery(
    const std::filesystem::path& data_dir, const storage::StoreOptions& options, Random& random,
    LogSink& log);

}  // namespace lvt::broker
