// Matches long keys against long topic patterns that begin with a hash, so that every node of the
// trie can match at every word. The counter `per_node` stays level if the time is linear.
#include "broker/core/matching/topic_trie.h"

#include <benchmark/benchmark.h>

#include <random>

namespace lvt::broker {
namespace {

void match_long_key(benchmark::State& state) {
    constexpr int kPatterns = 300;
    const std::int64_t words = state.range(0);
    std::mt19937 random(1);
    TopicTrie trie;
    for (int i = 0; i < kPatterns; ++i) {
        Bytes pattern = "#";
        for (std::int64_t word = 0; word < words; ++word) pattern += random() % 2 ? ".a" : ".*";
        trie.insert(pattern + ".b", {});
    }
    // The cache of recent matches does not keep a key of this length.
    Bytes key;
    for (std::int64_t word = 0; word < words; ++word) key += "a.";
    std::vector<Destination> found;
    while (state.KeepRunning()) benchmark::DoNotOptimize(trie.match(key, found));
    const std::uint64_t nodes = trie.memory_bytes() / TopicTrie::node_size("a");
    state.counters["per_node"] = {
        static_cast<double>(nodes),
        benchmark::Counter::kIsIterationInvariantRate | benchmark::Counter::kInvert};
}

BENCHMARK(match_long_key)->Arg(70)->Arg(120);

}  // namespace
}  // namespace lvt::broker
