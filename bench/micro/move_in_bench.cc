// What the metadata leader spends each second on looking for queues that are to be replicated.
#include "broker/core/replication/queue_migration.h"

#include <benchmark/benchmark.h>

namespace lvt::broker {
namespace {

/// Arguments: how many durable classic queues there are, of which no policy wants copies; 1 where one has changed since the last look.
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
        benchmark::DoNotOptimize(watch.look(topology, Replicate::policy).alone.size());
    }
}
BENCHMARK(BM_LookForOldQueues)->Args({100'000, 0})->Args({100'000, 1});

}  // namespace
}  // namespace lvt::broker
