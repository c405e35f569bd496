find_package(Boost 1.81 REQUIRED COMPONENTS json)

# What lanes and core share: messages, commands, effects.
leveret_library(leveret_core_types
    SOURCES api/command.cc api/effect.cc message/expiration.cc message/message.cc message/publish_check.cc
    LIBRARIES leveret_protocol)

# The headers that all users of the core read, parsed once. Others stay out, so that a change of theirs compiles no more than it has to.
add_library(leveret_core_headers STATIC ${PROJECT_BINARY_DIR}/common_headers.cc)
target_link_libraries(leveret_core_headers PRIVATE leveret_core_types leveret_warnings)
target_precompile_headers(leveret_core_headers PRIVATE
    ${common_headers} ${PROJECT_SOURCE_DIR}/broker/core/topology/topology.h)

leveret_library(leveret_core CORE_HEADERS
    MESSAGE_PATH_SOURCES
        commit/commit_builder.cc
        commit/waiters.cc
        context/message_counts.cc
        core_dispatch.cc
        delivery/dispatcher.cc
        delivery/enqueuer.cc
        delivery/settlement.cc
        methods/publishing.cc
        queue/consumer.cc
        queue/consumer_round.cc
        queue/priority_rings.cc
        queue/queue_order.cc
        topology/route_cache.cc
    SOURCES
        commit/queue_log.cc
        commit/recovery.cc
        commit/waiter.cc
        context/await_ack_barrier.cc
        context/flow_control.cc
        context/peers.cc
        context/sessions.cc
        core.cc
        core_recovery.cc
        delivery/consumers.cc
        delivery/dead_letters.cc
        delivery/direct_replies.cc
        delivery/leases.cc
        delivery/paging.cc
        delivery/queue_limits.cc
        delivery/requeue.cc
        failover/replication_events.cc
        message/message_codec.cc
        message/message_copy.cc
        message/message_record.cc
        methods/acks.cc
        methods/basic_methods.cc
        methods/session_methods.cc
        methods/transaction_buffer.cc
        methods/transactions.cc
        peer/peer_item.cc
        peer/remote_unacked.cc
        queue/cold_messages.cc
        queue/deduplication_record.cc
        queue/delayed_messages.cc
        queue/message_tail.cc
        queue/page_codec.cc
        queue/paged_ring.cc
        queue/queue.cc
        queue/queue_record.cc
        queue/seq_set.cc
        queue/ttl_history.cc
        remote/consumer_failover.cc
        remote/forwarded_publishes.cc
        remote/forwarded_sessions.cc
        remote/outbox.cc
        remote/publish_confirms.cc
        remote/publish_retries.cc
        remote/remote_answers.cc
        remote/remote_mover.cc
        remote/remote_publishes.cc
        remote/remote_queues.cc
        replication/committed_entries.cc
        replication/shards.cc
        replication/unsubmitted_entries.cc
        topology/consistent_hash.cc
        topology/exchange.cc
        topology/topic_trie.cc
    COLD_SOURCES
        admin/administration.cc
        admin/move_job.cc
        admin/peek_job.cc
        admin/queue_jobs.cc
        admin/queue_operations.cc
        admin/stats_sampler.cc
        api/metadata_command.cc
        api/shard_place.cc
        api/stats_curve.cc
        api/stats_history.cc
        context/client_limits.cc
        context/message_clock.cc
        context/permission_check.cc
        core_listing.cc
        core_stats.cc
        definitions/cluster_changes.cc
        definitions/cluster_state.cc
        definitions/definition_check.cc
        definitions/definitions.cc
        definitions/import_check.cc
        definitions/proposals.cc
        failover/consumer_takeover.cc
        failover/shard_leaders.cc
        message/death_headers.cc
        message/delay.cc
        methods/exchange_methods.cc
        methods/message_picker.cc
        methods/queue_methods.cc
        methods/tracer.cc
        peer/limit_counts.cc
        queue/reserved_messages.cc
        remote/ack_barriers.cc
        remote/detached_deliveries.cc
        remote/leader_wait.cc
        replication/late_acks.cc
        replication/log_salvage.cc
        replication/queue_migration.cc
        replication/shard_catch_up.cc
        replication/shard_catch_up_votes.cc
        replication/shard_entry.cc
        replication/shard_handover.cc
        replication/shard_leftovers.cc
        replication/shard_members.cc
        replication/shard_operations.cc
        replication/shard_placement.cc
        replication/shard_sharing.cc
        topology/argument_check.cc
        topology/argument_rules.cc
        topology/argument_text.cc
        topology/definition_size.cc
        topology/delay_placement.cc
        topology/policy.cc
        topology/queue_arguments.cc
        topology/queue_parameter.cc
        topology/queue_settings.cc
        topology/replicate_parameter.cc
        topology/shard_balancer.cc
        topology/topology.cc
        topology/topology_definitions.cc
        topology/topology_errors.cc
        topology/topology_queues.cc
        topology/users.cc
        topology/vhost_parameter.cc
        topology/virtual_host.cc
    LIBRARIES leveret_core_types leveret_auth leveret_raft leveret_storage Boost::json)
