add_library(leveret_sim_broker STATIC
    support/journal_history.cc
    support/queue_graph.cc
    support/random_work.cc
    support/sim_broker.cc
    support/sim_cluster.cc
    support/sim_login.cc
    support/stream_work.cc)
target_link_libraries(leveret_sim_broker PUBLIC leveret_transport leveret_core leveret_session leveret_storage_testing GTest::gtest leveret_warnings)
target_precompile_headers(leveret_sim_broker REUSE_FROM leveret_common_headers)
leveret_optimise_less(leveret_sim_broker)

leveret_test(core_behaviour_test
    SOURCES
        admin/behaviour_admin_test.cc
        admin/queue_operations_test.cc
        admin/statistics_test.cc
        commit/group_log_test.cc
        context/behaviour_alarm_test.cc
        definitions/move_in_test.cc
        definitions/shared_topology_test.cc
        definitions/unchanged_topology_test.cc
        delivery/behaviour_paging_test.cc
        delivery/damaged_queue_test.cc
        delivery/dead_letter_test.cc
        delivery/delayed_exchange_test.cc
        delivery/delayed_retry_test.cc
        delivery/queue_features_test.cc
        methods/behaviour_test.cc
        methods/channel_close_test.cc
        methods/rabbitmq_4_test.cc
        methods/transaction_test.cc
        stream/stream_test.cc
        topology/behaviour_routing_test.cc
        turns_test.cc
    LIBRARIES leveret_sim_broker leveret_cluster_node)
# These tests read the statistics of glibc's allocator, which a sanitizer replaces.
leveret_test(core_memory_test
    SOURCES
        context/pinned_memory_test.cc
        topology/definition_size_test.cc
    LIBRARIES leveret_sim_broker
    LABELS unsanitized)
leveret_test(core_cluster_test
    SOURCES
        definitions/cluster_changes_test.cc
        delivery/deduplication_test.cc
        delivery/table_test.cc
        remote/cluster_limits_test.cc
        remote/remote_links_test.cc
        remote/remote_loss_test.cc
        remote/remote_queue_test.cc
        failover/lost_leadership_test.cc
        failover/node_loss_test.cc
        failover/shard_failover_test.cc
        methods/large_transaction_test.cc
        methods/logins_test.cc
        methods/mqtt_sessions_test.cc
        replication/replicate_policy_test.cc
        replication/shard_delay_test.cc
        replication/shard_large_message_test.cc
        replication/shard_locator_test.cc
        replication/shard_moves_test.cc
        replication/shard_test.cc
        replication/shard_writes_test.cc
        stream/replicated_stream_test.cc
    LIBRARIES leveret_sim_broker)
leveret_test(core_simulation_test
    SOURCES
        commit/commit_messages_test.cc
        commit/crash_simulation_test.cc
        commit/restart_simulation_test.cc
        commit/restart_test.cc
        commit/rocks_restart_test.cc
        failover/differential_test.cc
        failover/shard_simulation_test.cc
        methods/random_methods_test.cc
        replication/backup_simulation_test.cc
        support/shard_clients.cc
        support/sim_backup.cc
    LIBRARIES leveret_sim_broker leveret_rocks_testing
    SEEDED
        BackupSimulation.EveryBackupHasAllConfirmedMessages
        CrashSimulation.LosesNothingConfirmed
        Differential.AClusterWithFailoversAnswersLikeASingleNode
        RestartSimulation.AQueueHoldsWhatItHeld
        RocksRestart.TheStoreAndTheJournalHaveAllThatLives
        ShardSimulation.KeepsItsPromises)
leveret_test(core_unit_test
    SOURCES
        api/stats_history_test.cc
        commit/recovery_test.cc
        commit/waiters_test.cc
        context/flow_control_test.cc
        context/peers_test.cc
        context/sessions_test.cc
        definitions/import_check_test.cc
        delivery/queue_components_test.cc
        peer/peer_item_test.cc
        queue/delayed_messages_test.cc
        queue/queue_order_test.cc
        queue/queue_record_test.cc
        queue/seq_set_test.cc
        queue/ttl_history_test.cc
        replication/committed_entries_test.cc
        replication/log_salvage_test.cc
        replication/queue_migration_test.cc
        replication/shard_placement_test.cc
        replication/shards_test.cc
        support/queue_components.cc
        topology/policy_test.cc
        topology/queue_arguments_test.cc
        topology/header_index_test.cc
        topology/route_cache_test.cc
        topology/topic_trie_test.cc
    LIBRARIES leveret_core)
