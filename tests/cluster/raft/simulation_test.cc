// Clusters of 1, 3 and 5 nodes under faults, one after another from a first seed: LEVERET_SEED and LEVERET_SEEDS choose it and how many.
#include "tests/cluster/raft/simulation.h"

#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <exception>
#include <iostream>

namespace lvt::cluster {
namespace {

SimulationCounts run_seeds(
    unsigned nodes, std::uint64_t count, bool membership, bool restore = false) {
    SimulationCounts counts;
    for (const std::uint64_t seed : storage::seeds(count)) {
        try {
            Simulation simulation({seed, nodes, restore ? 1500u : 2000u, membership, restore});
            simulation.run();
            counts.add(simulation.counts());
        } catch (const std::exception& failure) {
            ADD_FAILURE() << failure.what() << "\nLEVERET_SEED=" << seed
                          << " LEVERET_SEEDS=1, nodes: " << nodes;
            return counts;
        }
    }
    std::cout << counts.text() << "\n";
    return counts;
}

TEST(RaftSimulation, OneNodeThatGrows) {
    const SimulationCounts counts = run_seeds(1, 200, true);
    EXPECT_GT(counts.confirmed, 0u);
    EXPECT_GT(counts.changes, 0u);
}

TEST(RaftSimulation, ThreeNodes) {
    const SimulationCounts counts = run_seeds(3, 200, false);
    EXPECT_GT(counts.confirmed, 0u);
    EXPECT_GT(counts.installs, 0u);
    EXPECT_GT(counts.crashes, 0u);
    EXPECT_GT(counts.transfers, 0u);
}

TEST(RaftSimulation, ThreeNodesOfChangingMembership) {
    const SimulationCounts counts = run_seeds(3, 200, true);
    EXPECT_GT(counts.changes, 0u);
    EXPECT_GT(counts.checkpoints, 0u);
}

TEST(RaftSimulation, FiveNodes) {
    const SimulationCounts counts = run_seeds(5, 200, true);
    EXPECT_GT(counts.confirmed, 0u);
}

TEST(RaftSimulation, AllNodesRestoredFromDifferentMoments) {
    SimulationCounts counts;
    for (const unsigned nodes : {2u, 3u, 4u, 5u}) counts.add(run_seeds(nodes, 100, false, true));
    EXPECT_GT(counts.confirmed, 0u);
    EXPECT_GT(counts.divergences, 0u);
}

}  // namespace
}  // namespace lvt::cluster
