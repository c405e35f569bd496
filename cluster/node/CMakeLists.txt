leveret_library(leveret_cluster_node COLD
    SOURCES
        cleanup.cc
        cluster_mark.cc
        departures.cc
        formation.cc
        formation_leave.cc
        formation_mark.cc
        formation_message.cc
        formation_view.cc
        formation_vote.cc
        link_comparison.cc
        lost_members.cc
        membership.cc
        membership_leave.cc
        node_state.cc
        proposals.cc
        state_file.cc
    LIBRARIES leveret_raft leveret_discovery leveret_storage)
