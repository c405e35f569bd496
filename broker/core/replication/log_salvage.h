// LogSalvage turns the ends of a member's shard logs into ordinary commits.
//
// A member's queue records are complete only together with its logs. The records lag the logs, and
// omit messages that later entries settle, also if those entries move them (CommittedEntries). A
// follower also stores an entry before it learns that the entry is committed. So whatever uses a
// member's store without its cluster must salvage the logs first.
#pragma once

#include "cluster/raft/log_record.h"
#include "storage/durable_store.h"

#include <limits>
#include <map>
#include <set>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

class MetadataCommand;

/// This number is above that of every commit.
inline constexpr storage::Lsn kAllCommits{std::numeric_limits<std::uint64_t>::max()};

/// An index in the log of each of some shards.
using LogIndexes = std::map<cluster::NodeId, cluster::LogIndex>;

/// A message that moves between shards is committed in its target before it is settled in its
/// source, but a replica may receive the settle first. So a backup takes settles only up to one
/// moment, and messages up to all that the cluster had committed by then.
struct LogCut {
    /// The entries that later commits add to the logs contribute their messages and settle nothing.
    storage::Lsn settles_up_to = kAllCommits;
    /// The logs of these shards must reach these indexes, and later entries are left out.
    LogIndexes ends = {};
};

/// It must be given to the store's recovery first. It keeps no queues and no messages, only the
/// entries that the records lack.
class LogSalvage final : public storage::RecoveryVisitor {
public:
    explicit LogSalvage(LogCut cut) : cut_(std::move(cut)) {}

    Result<void> on_snapshot(storage::StateSnapshot snapshot) override;
    Result<void> on_commit(storage::Lsn lsn, ByteView record) override;
    Result<void> on_message(storage::Lsn lsn, storage::MessageEntry& message) override;

    /// Returns the commits to append, in order. Each notes its place in its log, so a salvage that
    /// was interrupted can be repeated.
    Result<std::vector<Bytes>> take_commits();
    /// Returns the shards whose logs have a gap, or end before LogCut::ends.
    std::set<cluster::NodeId> short_logs() const;
    /// Returns the shards that take_commits() has skipped, because their queues were used without them.
    const std::set<cluster::NodeId>& outdated_logs() const { return outdated_; }

private:
    struct StoredEntry {
        cluster::Entry entry;
        /// This is the first commit that has the entry.
        storage::Lsn lsn;
    };
    struct Tail {
        /// The records contain the log up to this index.
        cluster::LogIndex applied;
        /// These are the entries after `applied`.
        std::map<cluster::LogIndex, StoredEntry> entries;
        /// This is the index of the last snapshot that has replaced the log.
        cluster::LogIndex snapshot;
        /// This is the last commit that has changed the log or `applied`.
        storage::Lsn changed_in;

        /// Returns the last index up to which no entry is missing.
        cluster::LogIndex contiguous_end() const;
    };

    void note_metadata(storage::Lsn lsn, const MetadataCommand& command);
    Result<void> replay_group(storage::Lsn lsn, const storage::GroupEntry& group);
    void add_entries(storage::Lsn lsn, cluster::NodeId shard, cluster::EntriesItem item);
    void install(cluster::NodeId shard, const cluster::Snapshot& snapshot);
    /// Returns the index after which the cut leaves out the shard's entries.
    cluster::LogIndex end_of(cluster::NodeId shard) const;
    /// Returns no commits if a broker without a cluster has changed one of the queues meanwhile.
    Result<std::vector<Bytes>> salvage(cluster::NodeId shard, const Tail& tail);

    const LogCut cut_;
    std::map<cluster::NodeId, Tail> tails_;
    std::set<cluster::NodeId> outdated_;
    /// This is the last commit that has changed each queue.
    std::unordered_map<storage::QueueUid, storage::Lsn> queue_changed_in_;
    std::uint64_t metadata_version_ = 0;
    /// The definitions contain the metadata group's log up to this index.
    std::uint64_t metadata_index_ = 0;
};

}  // namespace lvt::broker
