// Recovery rebuilds the core's state from the store at a start, and make_snapshot() saves it for
// the next start. Definitions become the Topology, and entries about queues go into their records.
#pragma once

#include "broker/core/commit/commit_builder.h"
#include "broker/core/commit/queue_log.h"
#include "broker/core/topology/topology.h"
#include "cluster/raft/log_store.h"
#include "protocol/base/log_sink.h"
#include "storage/durable_store.h"

#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace lvt::broker {

using GroupLogs = std::map<cluster::GroupId, cluster::LogStore>;

class Recovery final : public storage::RecoveryVisitor {
public:
    /// All arguments must outlive this object.
    Recovery(Topology& topology, CommitBuilder& commits, LogSink& log)
        : topology_(topology), commits_(commits), log_(log) {}

    /// Declares that another node has written the commits up to `last`.
    void set_copied(storage::Lsn last) { copied_ = last; }
    /// Returns the log of the metadata group, or nothing if the broker belonged to no cluster.
    std::optional<cluster::LogStore> take_group_log() {
        const auto found = group_logs_.extract(cluster::kMetadataGroup);
        return found ? std::optional(std::move(found.mapped())) : std::nullopt;
    }
    /// Returns the logs of all other groups, which are shards.
    GroupLogs take_shard_logs() {
        auto cluster = group_logs_.extract(cluster::kMetadataGroup);
        GroupLogs out = std::exchange(group_logs_, {});
        if (cluster) group_logs_.insert(std::move(cluster));
        return out;
    }
    /// Returns the reader, which can continue where the journal ends.
    QueueLogReader& queue_log() { return queue_log_; }

    Result<void> on_snapshot(storage::StateSnapshot snapshot) override;
    Result<void> on_commit(storage::Lsn lsn, ByteView record) override;
    Result<void> on_message(storage::Lsn lsn, storage::MessageEntry& message) override;

private:
    Result<void> recover(storage::Lsn lsn, const storage::MetadataEntry& entry);
    Result<void> recover(storage::Lsn lsn, const storage::GroupEntry& entry);
    /// Handles all other entries, which are about queues.
    Result<void> recover_queues(storage::Lsn lsn, const storage::RecordEntry& entry);
    Result<void> recover_metadata(storage::Lsn lsn, const MetadataCommand& command);

    Topology& topology_;
    CommitBuilder& commits_;
    LogSink& log_;
    storage::Lsn copied_;
    GroupLogs group_logs_;
    QueueLogReader queue_log_;
    /// This buffer is reused for each entry.
    std::vector<QueueLogEntry> queue_entries_;
};

/// The contents of storage::StateSnapshot::metadata.
struct SnapshotMetadata {
    std::uint64_t version = 0;
    /// No queue has ever had a higher uid.
    storage::QueueUid queue_uid_max;
    std::vector<MetadataCommand> commands;
};
/// Returns `corrupt` or `unsupported` if it cannot read the bytes.
Result<SnapshotMetadata> decode_snapshot_metadata(ByteView bytes);

/// Returns the snapshot for the next start. It has the current definitions, and the state of each
/// queue as of the last durable commit.
storage::StateSnapshot make_snapshot(
    const Topology& topology, const CommitBuilder& commits, bool clustered);

}  // namespace lvt::broker
