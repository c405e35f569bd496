// Measures the metadata leader's check, once per second, for queues that are due to be replicated.
#include "broker/core/replication/queue_migration.h"

#include <benchmark/benchmark.h>

namespace lvt::broker {
namespace {

/// The first argument is the number of durable classic queues, none of which a policy replicates.
/// The second one is 1 if a queue changes between two checks.
void BM_LookForOldQueues(benchmark::State& state) {
    Topology topology;
    (void)topology.apply(PutVhost{"/"});
    const auto put = [&](std::int64_t number) {
        PutQueue queue;
        queue.vhost = "/";
        queue.name = "queue-" + std::to_string(number);
        queue.uid = topology.next_queue_uid();
        queue.durable = true;
        queue.home = cluster::NodeId{1};
        (void)topology.apply(queue);
    };
    for (std::int64_t i = 0; i < state.range(0); ++i) put(i);
    const bool changes = state.range(1) != 0;
    MigrationWatch watch;
    for (auto _ : state) {
        if (changes) {
            (void)topology.apply(DeleteQueue{"/", "queue-0", {}});
            put(0);
        }
        benchmark::DoNotOptimize(watch.update(topology, Replicate::policy).alone.size());
    }
}
BENCHMARK(BM_LookForOldQueues)->Args({100'000, 0})->Args({100'000, 1});

}  // namespace
}  // namespace lvt::broker
