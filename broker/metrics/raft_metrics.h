// What is measured of the logs of replicated queues. A queue shares its log with the others of its shard.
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
    /// Of several logs the average is shown, else the sum.
    bool is_average = false;
};

std::span<const RaftMetric> raft_metrics();
/// Of all the logs that a node keeps.
double value_of(const RaftMetric& metric, std::span<const ShardStatus> shards);

}  // namespace lvt::broker
