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
