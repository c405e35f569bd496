// Turns a member's store into one that belongs to no cluster, and keeps all that its shard logs hold.
#pragma once

#include "cluster/raft/types.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/result.h"
#include "storage/durable_store.h"
#include "storage/store_options.h"

#include <filesystem>
#include <limits>
#include <vector>

namespace lvt::broker {

/// As StoreOrigin::copied, this says that no commit belongs to a cluster, however many there are.
inline constexpr storage::Lsn kAllCommits{std::numeric_limits<std::uint64_t>::max()};

/// The store was written by `node`, except for the commits up to `copied`.
struct StoreOrigin {
    cluster::NodeId node;
    storage::Lsn copied;
};

/// Returns options with little memory, for a store that is opened beside the broker's own.
[[nodiscard]] storage::StoreOptions side_store_options(std::filesystem::path directory);

/// Appends the unapplied ends of the shard logs to the journal (see LogSalvage), and marks the store
/// as a copy. It can be repeated after an interruption. Requires that the store is not open.
[[nodiscard]] Result<void> salvage_store(
    const storage::StoreOptions& options, const StoreOrigin& origin, LogSink& log);

/// Appends commits to a store that has just recovered up to `last`. They are durable on return.
[[nodiscard]] Result<void> append_and_close(
    storage::DurableStore& store, storage::Lsn last, std::vector<Bytes> commits, LogSink& log);

}  // namespace lvt::broker
