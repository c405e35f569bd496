add_library(leveret_sim_broker STATIC journal_history.cc queue_graph.cc random_work.cc sim_broker.cc sim_cluster.cc)
target_link_libraries(leveret_sim_broker PUBLIC leveret_transport leveret_core leveret_session leveret_storage_testing GTest::gtest leveret_warnings)
target_precompile_headers(leveret_sim_broker REUSE_FROM leveret_common_headers)
leveret_optimise_less(leveret_sim_broker)

leveret_test(core_behaviour_test
    SOURCES
        behaviour_admin_test.cc behaviour_alarm_test.cc behaviour_paging_test.cc behaviour_routing_test.cc behaviour_test.cc channel_close_test.cc dead_letter_test.cc delayed_exchange_test.cc group_log_test.cc move_in_test.cc
        queue_features_test.cc queue_operations_test.cc shared_topology_test.cc statistics_test.cc transaction_test.cc turns_test.cc unchanged_topology_test.cc
    LIBRARIES leveret_sim_broker leveret_cluster_node)
leveret_test(core_remote_queue_test
    SOURCES cluster_changes_test.cc cluster_limits_test.cc lent_messages_test.cc remote_links_test.cc remote_loss_test.cc remote_queue_test.cc
        unsynced_publishes_test.cc
    LIBRARIES leveret_sim_broker)
leveret_test(core_shard_test
    SOURCES replicate_policy_test.cc shard_failover_test.cc shard_large_message_test.cc shard_moves_test.cc shard_test.cc
    LIBRARIES leveret_sim_broker)
leveret_test(core_shard_simulation_test
    SOURCES shard_clients.cc shard_simulation_test.cc
    LIBRARIES leveret_sim_broker
    SEEDED ShardSimulation.KeepsItsPromises)
leveret_test(core_unit_test
    SOURCES agreed_entries_test.cc delayed_messages_test.cc import_check_test.cc pacing_test.cc peer_item_test.cc peers_test.cc policy_test.cc queue_arguments_test.cc queue_move_in_test.cc queue_record_test.cc queue_rooms.cc queue_rooms_test.cc recovery_test.cc ring_test.cc route_cache_test.cc seq_set_test.cc sessions_test.cc shard_placement_test.cc shards_test.cc stats_history_test.cc queue_order_test.cc topic_trie_test.cc ttl_history_test.cc waiters_test.cc
    LIBRARIES leveret_core)
leveret_test(core_crash_simulation_test
    SOURCES commit_messages_test.cc crash_simulation_test.cc random_methods_test.cc restart_simulation_test.cc restart_test.cc
    LIBRARIES leveret_sim_broker
    SEEDED CrashSimulation.LosesNothingConfirmed RestartSimulation.AQueueHoldsWhatItHeld)
leveret_test(core_rocks_restart_test
    SOURCES rocks_restart_test.cc
    LIBRARIES leveret_sim_broker leveret_rocks_testing
    LABELS rocksdb
    SEEDED RocksRestart.TheStoreAndTheJournalHaveAllThatLives)
