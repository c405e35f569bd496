# What every node has: its data directory, store, core and client ports.
leveret_library(leveret_node COLD CORE_HEADERS
    SOURCES
        background_jobs.cc
        backup_staging.cc
        client_ports.cc
        cluster_recovery.cc
        condition_timer.cc
        data_directory.cc
        durable_storage.cc
        node_memory.cc
        node_parts.cc
        node_reset.cc
        queue_rescue.cc
        resource_watch.cc
        set_aside.cc
        standalone.cc
        startup_definitions.cc
        storage_watch.cc
        store_salvage.cc
        unreplicated_messages.cc
    LIBRARIES leveret_amqp leveret_cluster_node leveret_management leveret_net leveret_rocks_store)
# tests/simulation replaces these two when it is linked.
set_source_files_properties(background_jobs.cc durable_storage.cc PROPERTIES
    SKIP_UNITY_BUILD_INCLUSION ON)
