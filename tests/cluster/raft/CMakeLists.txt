leveret_library(leveret_raft_testing
    SOURCES
        simulation.cc
        simulation_faults.cc
        simulated_node.cc
    LIBRARIES leveret_raft leveret_storage_testing)

leveret_test(cluster_raft_test
    SOURCES
        configuration_test.cc
        divergence_test.cc
        leader_lease_test.cc
        engine_traps_test.cc
        log_store_test.cc
        message_test.cc
        raft_group_test.cc
        rollback_test.cc
        simulation_test.cc
        slow_peers_test.cc
    LIBRARIES leveret_raft_testing
    SEEDED
        RaftSimulation.AllNodesRestoredFromDifferentMoments
        RaftSimulation.FiveNodes
        RaftSimulation.OneNodeThatGrows
        RaftSimulation.ThreeNodes
        RaftSimulation.ThreeNodesOfChangingMembership)

# ./dev soak raft
add_executable(raft_soak raft_soak.cc)
target_link_libraries(raft_soak PRIVATE leveret_raft_testing Threads::Threads leveret_warnings)
