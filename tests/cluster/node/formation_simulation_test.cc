#include "tests/cluster/node/formation_simulation.h"

#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace lvt::cluster {
namespace {

/// Every world in turn, with 1 to 7 nodes. ./dev soak formation goes on from here.
TEST(FormationSimulation, NeverTwoClustersAndOneWhereAllAreToldTheSame) {
    FormationSimulation::Counts all;
    const std::vector<std::uint64_t> played = storage::seeds(1000);
    const std::uint64_t seeds = played.size();
    for (const std::uint64_t seed : played) {
        FormationSimulation simulation(
            {seed,
             1 + static_cast<unsigned>(seed / kWorlds % 7),
             static_cast<World>(seed % kWorlds),
             seed % 5 == 0 ? 0u : 10'000u});
        try {
            simulation.run();
        } catch (const std::exception& failure) {
            FAIL() << "seed " << seed << ": " << failure.what();
        }
        all.clusters += simulation.counts().clusters;
        all.torn += simulation.counts().torn;
        all.resumed += simulation.counts().resumed;
        all.joined += simulation.counts().joined;
        all.voided += simulation.counts().voided;
    }
    // It did happen.
    EXPECT_GT(all.clusters, seeds / 3);
    EXPECT_GT(all.torn, seeds / 20);
    EXPECT_GT(all.resumed, seeds / 100);
    EXPECT_GT(all.joined, seeds / 20);
    EXPECT_GT(all.voided, seeds / 200);
}

TEST(FormationSimulation, UndisturbedNodesNeedLessThanThreeSeconds) {
    for (const unsigned nodes : {1u, 3u, 5u, 7u}) {
        for (const std::uint64_t seed : storage::seeds(20)) {
            FormationSimulation simulation({seed, nodes, World::hinted, 0});
            simulation.run();
            // Starts are up to 5 s apart in the simulation.
            EXPECT_LT(simulation.founded_ms(), 1000 + 5000 + 3000u) << nodes << " " << seed;
        }
    }
}

}  // namespace
}  // namespace lvt::cluster
