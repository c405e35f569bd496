// ShardFounding: replicated queues need shards, and shards need nodes that know of them. The node that leads the cluster's definitions founds
// them, and gives a share to who joins.
#pragma once

#include "broker/app/cluster/cluster_server.h"
#include "broker/core/replication/queue_migration.h"
#include "broker/core/replication/shard_sharing.h"
#include "broker/net/amqp/core_thread.h"
#include "protocol/base/log_sink.h"

#include <optional>
#include <vector>

namespace lvt::broker {

/// The core's thread.
class ShardFounding {
public:
    /// All must outlive it.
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

    /// The core is to know what the other nodes know.
    void note_versions();
    /// This node leads, or the members have changed: who was removed is replaced.
    void on_leading(const std::vector<cluster::NodeId>& members);
    /// Once in a while: other nodes may have been upgraded.
    void look();
    /// What clients declare before there are shards would live on one node. For some seconds that is worth waiting.
    bool is_awaited();
    /// Returns whether an import should wait, because it needs a feature level that a new cluster
    /// is about to reach. The wait is bounded, and the import then leaves those definitions out.
    bool awaits_support(const std::vector<MetadataCommand>& commands);
    /// The cluster may have agreed on another value than the file has.
    void warn() const;

private:
    /// For new queues.
    Replicate wanted() const;
    /// There are enough nodes, or there will be, and all know what a shard is.
    bool is_possible(const ClusterStatus& cluster) const;
    /// Proposes this build's feature level if this node leads and every member has reported it.
    void raise_feature_level(const ClusterStatus& cluster);
    void put_off_further(std::size_t nodes);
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
    std::optional<Milliseconds> level_patience_ends_;
    MigrationWatch move_in_;
    ShardSharing sharing_;
    /// See ToldFacts::replicates_by_policy.
    bool all_know_policy_ = false;
    /// Monotonic: until then no node founds a further shard.
    Milliseconds next_further_{0};
    std::optional<Milliseconds> patience_ends_;
};

}  // namespace lvt::broker
