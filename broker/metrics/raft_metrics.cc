#include "broker/metrics/raft_metrics.h"

namespace lvt::broker {

namespace {

double number(cluster::LogIndex index) { return static_cast<double>(index.value()); }

constexpr RaftMetric kRaftMetrics[] = {
    {"raft_term_total",
     MetricType::counter,
     "Current Raft term number",
     [](const ShardStatus& shard) { return static_cast<double>(shard.term.value()); }},
    {"raft_log_snapshot_index",
     MetricType::gauge,
     "Raft log snapshot index",
     [](const ShardStatus& shard) { return number(shard.snapshot); }},
    {"raft_log_last_applied_index",
     MetricType::gauge,
     "Raft log last applied index",
     [](const ShardStatus& shard) { return number(shard.applied); }},
    {"raft_log_commit_index",
     MetricType::gauge,
     "Raft log commit index",
     [](const ShardStatus& shard) { return number(shard.committed); }},
    {"raft_log_last_written_index",
     MetricType::gauge,
     "Raft log last written index",
     [](const ShardStatus& shard) { return number(shard.stored); }},
    {"raft_entry_commit_latency_seconds",
     MetricType::gauge,
     "Time taken for a log entry to be committed",
     [](const ShardStatus& shard) {
         return static_cast<double>(shard.commit_time.value_or(Milliseconds{0}).count()) / 1000;
     },
     true},
};

}  // namespace

std::span<const RaftMetric> raft_metrics() { return kRaftMetrics; }

double value_of(const RaftMetric& metric, std::span<const ShardStatus> shards) {
    double sum = 0;
    std::size_t count = 0;
    for (const ShardStatus& shard : shards) {
        // Only a leader knows how long commits take.
        if (metric.is_average && !shard.commit_time) continue;
        sum += metric.value(shard);
        ++count;
    }
    return metric.is_average && count > 0 ? sum / static_cast<double>(count) : sum;
}

}  // namespace lvt::broker
