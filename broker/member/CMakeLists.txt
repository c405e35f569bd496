# What a node does as a member of a cluster.
leveret_library(leveret_member COLD CORE_HEADERS
    SOURCES
        catch_up_barrier.cc
        cluster_clock.cc
        cluster_leases.cc
        cluster_listing.cc
        cluster_member.cc
        cluster_node.cc
        cluster_node_identity.cc
        cluster_server.cc
        cluster_streams.cc
        discovery_thread.cc
        lease_renewal.cc
        member_replacement.cc
        peer_facts.cc
        repair_process.cc
        repair_rules.cc
        replica_guard.cc
        shard_founding.cc
        shard_handover.cc
        stop_check.cc
    LIBRARIES leveret_ctl leveret_discovery leveret_node)
