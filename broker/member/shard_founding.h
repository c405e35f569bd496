// ShardFounding creates the shards that replicated queues need, once all nodes support them. The
// leader of the metadata group creates and retires them, and assigns replicas to nodes that join.
#pragma once

#include "broker/core/replication/queue_migration.h"
#include "broker/core/replication/shard_sharing.h"
#include "broker/core/replication/unused_shards.h"
#include "broker/member/cluster_server.h"
#include "broker/net/lanes/core_thread.h"
#include "protocol/base/log_sink.h"

#include <optional>
#include <vector>

namespace lvt::broker {

/// All calls are made on the core's thread.
class ShardFounding {
public:
    /// All arguments must outlive this object.
    ShardFounding(
        const Config& config, Core& core, CoreThread& thread, const ClusterServer& cluster,
        Random& random, const Clock& clock, LogSink& log)
        : config_(config),
          core_(core),
          thread_(thread),
          cluster_(cluster),
          random_(random),
          clock_(clock),
          log_(log) {}

    /// Tells the core whether all members support replication by policy.
    void note_versions();
    /// Is called when this node becomes the metadata leader, or when the members change. Proposes
    /// new shards, and replacements for the replicas of removed members.
    void on_leading(const std::vector<cluster::NodeId>& members);
    /// Must be called periodically, because other nodes may have been upgraded.
    void look();
    /// Returns whether clients should still wait. A queue that is declared before there are shards
    /// would have only one copy, which justifies a delay of some seconds.
    bool is_awaited();
    /// Returns whether an import should wait, because it needs a feature level that a new cluster
    /// is about to reach. The wait is bounded, and the import then leaves those definitions out.
    bool awaits_support(const std::vector<MetadataCommand>& commands);
    /// Logs a warning if the cluster's cluster.replicate differs from the configuration file's.
    void warn() const;

private:
    /// Returns which new queues are replicated.
    Replicate wanted() const;
    /// Returns whether there are, or will be, enough nodes, and all of them support shards.
    bool is_possible(const ClusterStatus& cluster) const;
    /// Proposes this build's feature level if this node leads and every member has reported it.
    void raise_feature_level(const ClusterStatus& cluster);
    void retire_unused(const ClusterStatus& cluster, const std::vector<cluster::NodeId>& members);
    void defer_further_shards(std::size_t nodes);
    bool awaits_shards() const;
    bool awaits_versions() const;
    bool awaits_feature_level() const;

    const Config& config_;
    Core& core_;
    CoreThread& thread_;
    const ClusterServer& cluster_;
    Random& random_;
    const Clock& clock_;
    LogSink& log_;
    bool proposed_ = false;
    bool level_proposed_ = false;
    std::optional<Milliseconds> support_awaited_until_;
    /// Until this monotonic time, expected nodes that have not joined yet hold the level back.
    std::optional<Milliseconds> level_deadline_;
    MigrationWatch migration_;
    ShardSharing sharing_;
    UnusedShards unused_;
    /// See ToldFacts::replicates_by_policy.
    bool all_know_policy_ = false;
    /// No further shard is created before this monotonic time.
    Milliseconds next_further_{0};
    std::optional<Milliseconds> founding_deadline_;
};

}  // namespace lvt::broker
