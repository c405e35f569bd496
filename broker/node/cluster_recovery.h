// Makes a node the only member of a new cluster (`recover_cluster`): the survivor of a lost
// majority with its own data, or a blank node with a backup. If that node has formed an empty
// cluster with others, these become blank again, and wait for the new cluster.
//
// The running broker only writes a mark and restarts. The start does the work before it contacts
// any peer, and does it again if it is interrupted.
#pragma once

#include "cluster/node/peer.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/random.h"
#include "protocol/base/result.h"
#include "storage/store_options.h"

#include <filesystem>

namespace lvt::broker {

enum class RecoverFrom : std::uint8_t { own_data, backup, other_node };

/// The mark is durable when this returns. A backup must have been staged (stage_backup()).
/// `cluster` is the ID of the new cluster. With 0, the node chooses one.
[[nodiscard]] Result<void> mark_cluster_recovery(
    const std::filesystem::path& data_dir, RecoverFrom source, cluster::ClusterId cluster = {});
/// Returns the cluster that the node must join after RecoverFrom::other_node, or 0.
[[nodiscard]] Result<cluster::ClusterId> awaited_cluster(const std::filesystem::path& data_dir);

/// Does nothing unless the data directory is marked. Requires that the store is not open.
[[nodiscard]] Result<void> finish_cluster_recovery(
    const std::filesystem::path& data_dir, const storage::StoreOptions& options, Random& random,
    LogSink& log);

/// Keeps the data of a member, and removes its identity and its cluster. If this is
/// interrupted, the next start makes the node the only member of a new cluster.
[[nodiscard]] Result<void> dissolve_cluster(
    const std::filesystem::path& data_dir, const storage::StoreOptions& options, LogSink& log);

}  // namespace lvt::broker
