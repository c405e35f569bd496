leveret_library(leveret_cluster_node COLD
    SOURCES
        cleanup.cc
        cluster_mark.cc
        departures.cc
        formation.cc
        formation_context.cc
        formation_message.cc
        founding.cc
        leases.cc
        listing_schedule.cc
        membership.cc
        node_state.cc
        peer_view.cc
        proposals.cc
        state_file.cc
    LIBRARIES leveret_raft leveret_discovery leveret_storage)
