// Recovery: what the store tells at a start, and what it is given for the next one. The definitions become a topology, and what commits
// say of queues goes into their records.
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
    /// All of them must outlive it.
    Recovery(Topology& topology, CommitBuilder& commits, LogSink& log)
        : topology_(topology), commits_(commits), log_(log) {}

    /// Up to `last` another node has written what is there.
    void set_copied(storage::Lsn last) { copied_ = last; }
    /// Of the cluster itself. Nothing: the broker belonged to none.
    std::optional<cluster::LogStore> take_group_log() {
        const auto found = group_logs_.extract(cluster::kMetadataGroup);
        return found ? std::optional(std::move(found.mapped())) : std::nullopt;
    }
    /// Of shards.
    GroupLogs take_shard_logs() {
        auto cluster = group_logs_.extract(cluster::kMetadataGroup);
        GroupLogs out = std::exchange(group_logs_, {});
        if (cluster) group_logs_.insert(std::move(cluster));
        return out;
    }
    /// It goes on where the journal ends.
    QueueLogReader& queue_log() { return queue_log_; }

    Result<void> on_snapshot(storage::StateSnapshot snapshot) override;
    Result<void> on_commit(storage::Lsn lsn, ByteView record) override;
    Result<void> on_message(storage::Lsn lsn, storage::MessageEntry& message) override;

private:
    Result<void> recover(storage::Lsn lsn, const storage::MetadataEntry& entry);
    Result<void> recover(storage::Lsn lsn, const storage::GroupEntry& entry);
    /// All others are about queues.
    Result<void> recover_queues(storage::Lsn lsn, const storage::RecordEntry& entry);
    Result<void> recover_metadata(storage::Lsn lsn, const MetadataCommand& command);

    Topology& topology_;
    CommitBuilder& commits_;
    LogSink& log_;
    storage::Lsn copied_;
    GroupLogs group_logs_;
    QueueLogReader queue_log_;
    /// Reused.
    std::vector<QueueLogEntry> said_;
};

/// For the next start: the definitions of now, and of queues what durable commits have said.
storage::StateSnapshot make_snapshot(
    const Topology& topology, const CommitBuilder& commits, bool clustered);

}  // namespace lvt::broker
