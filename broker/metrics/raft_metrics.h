// Defines the metrics of the Raft logs. A replicated queue shares its log with the other queues of
// its shard.
#pragma once

#include "broker/core/api/shard_status.h"
#include "broker/metrics/exposition.h"

#include <span>

namespace lvt::broker {

struct RaftMetric {
    std::string_view name;
    MetricType type;
    std::string_view help;
    double (*value)(const ShardStatus& shard);
    /// The values of several logs are averaged instead of summed.
    bool is_average = false;
};

std::span<const RaftMetric> raft_metrics();
/// Combines the metric over all logs of a node.
double value_of(const RaftMetric& metric, std::span<const ShardStatus> shards);

}  // namespace lvt::broker
