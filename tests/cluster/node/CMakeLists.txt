leveret_library(leveret_formation_testing
    SOURCES formation_simulation.cc
    LIBRARIES leveret_cluster_node)

leveret_test(cluster_node_test
    SOURCES
        cleanup_test.cc
        departures_test.cc
        formation_leave_test.cc
        formation_mark_test.cc
        formation_message_test.cc
        formation_simulation_test.cc
        formation_test.cc
        leases_test.cc
        membership_leave_test.cc
        membership_test.cc
        node_state_test.cc
        rejoin_test.cc
    LIBRARIES leveret_formation_testing leveret_storage_testing
    SEEDED FormationSimulation.NeverTwoClustersAndOneWhereAllAreToldTheSame)

# ./dev soak formation
add_executable(formation_soak formation_soak.cc)
target_link_libraries(formation_soak PRIVATE leveret_formation_testing Threads::Threads leveret_warnings)
