# What lanes and core share: messages, commands, effects.
leveret_library(leveret_core_types
    SOURCES command.cc effect.cc expiration.cc message.cc publish_check.cc
    LIBRARIES leveret_protocol)

# The headers that all users of the core read, parsed once. Others stay out, so that a change of theirs compiles no more than it has to.
add_library(leveret_core_headers STATIC ${PROJECT_BINARY_DIR}/common_headers.cc)
target_link_libraries(leveret_core_headers PRIVATE leveret_core_types leveret_warnings)
target_precompile_headers(leveret_core_headers PRIVATE
    ${common_headers} ${PROJECT_SOURCE_DIR}/broker/core/topology.h)

leveret_library(leveret_core CORE_HEADERS
    SOURCES
        # Every message passes these twelve. They are one group, so that [[gnu::flatten]] reaches from one into the others.
        commit_builder.cc
        consumer.cc
        consumer_round.cc
        core_dispatch.cc
        message_counts.cc
        priority_rings.cc
        publishing.cc
        queue_order.cc
        queue_runner.cc
        route_cache.cc
        settlement.cc
        waiters.cc

        agreed_entries.cc
        basic_methods.cc
        cold_messages.cc
        consistent_hash.cc
        consumers.cc
        core.cc
        core_recovery.cc
        dead_letters.cc
        delayed_messages.cc
        direct_replies.cc
        exchange.cc
        guest_publishes.cc
        guests.cc
        held_publishers.cc
        leases.cc
        lent_messages.cc
        message_codec.cc
        message_copy.cc
        message_record.cc
        message_refusal.cc
        message_returns.cc
        message_tail.cc
        moving_consumers.cc
        pacing.cc
        page_codec.cc
        paged_ring.cc
        paging.cc
        peer_item.cc
        peers.cc
        queue.cc
        queue_log.cc
        queue_record.cc
        queue_upkeep.cc
        recovery.cc
        remote_answers.cc
        remote_hand.cc
        remote_mover.cc
        remote_publishes.cc
        remote_queues.cc
        repeated_publishes.cc
        replication.cc
        seq_set.cc
        session_methods.cc
        sessions.cc
        shards.cc
        topic_trie.cc
        transactions.cc
        ttl_history.cc
        unreceipted.cc
        unsubmitted_entries.cc
        unsynced_publishes.cc
        waiter.cc
    COLD_SOURCES
        administration.cc
        argument_check.cc
        argument_rules.cc
        argument_text.cc
        awaited_servers.cc
        claims.cc
        client_limits.cc
        cluster_changes.cc
        cluster_state.cc
        core_listing.cc
        core_stats.cc
        death_headers.cc
        definition_check.cc
        definition_size.cc
        definitions.cc
        delay.cc
        detached_deliveries.cc
        exchange_methods.cc
        held_messages.cc
        import_check.cc
        late_acks.cc
        limit_counts.cc
        message_clock.cc
        metadata_command.cc
        move_job.cc
        peek_job.cc
        policy.cc
        queue_arguments.cc
        queue_jobs.cc
        queue_methods.cc
        queue_move_in.cc
        queue_operations.cc
        queue_parameter.cc
        queue_settings.cc
        replicate_parameter.cc
        rights.cc
        shard_catch_up.cc
        shard_copies.cc
        shard_entry.cc
        shard_handover.cc
        shard_leftovers.cc
        shard_members.cc
        shard_operations.cc
        shard_place.cc
        shard_placement.cc
        shard_receipts.cc
        shard_servers.cc
        shard_sharing.cc
        stats_curve.cc
        stats_history.cc
        stats_sampler.cc
        topology.cc
        topology_definitions.cc
        topology_errors.cc
        tracer.cc
        users.cc
        vhost_parameter.cc
        virtual_host.cc
    LIBRARIES leveret_core_types leveret_auth leveret_raft leveret_storage)
