leveret_test(member_test
    SOURCES discovery_thread_test.cc
    LIBRARIES leveret_member
    LABELS concurrent)

leveret_test(replica_guard_test
    SOURCES
        cluster_clock_test.cc
        repair_rules_test.cc
        replica_guard_test.cc
    LIBRARIES leveret_member leveret_sim_broker
    SEEDED DamageSimulation.TheClusterLosesNothingAndReturnsToThreeReplicas)

leveret_test(repair_simulation_test
    SOURCES
        repair_node.cc
        repair_node_host.cc
        repair_node_shards.cc
        repair_simulation_test.cc
        repair_world.cc
    LIBRARIES leveret_member
    SEEDED RepairSimulation.NoRepairMakesThingsWorseAndEveryRepairEnds)
