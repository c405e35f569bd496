#include "broker/core/core_state.h"

#include "broker/core/definitions/cluster_state.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/queue/page_codec.h"

namespace lvt::broker {

std::unique_ptr<Core> Core::create(
    CoreOptions options, std::size_t lanes, Random& random, LogSink& log) {
    return std::make_unique<CoreState>(std::move(options), lanes, random, log);
}

CoreState::CoreState(CoreOptions options, std::size_t lanes, Random& random, LogSink& log)
    : core_(std::move(options), random, log), sessions_(core_, lanes, *this) {}

/// Returns true if an operator's request needs a lease, like the command of a client.
static bool changes_queue(const AdminRequest& request) {
    return std::holds_alternative<PurgeQueue>(request) ||
           std::holds_alternative<RemoveQueue>(request) ||
           std::holds_alternative<MoveMessages>(request) ||
           std::holds_alternative<PauseQueue>(request) ||
           std::holds_alternative<ForgetStreamOffset>(request);
}

void CoreState::administer(AdminId id, AdminRequest& request, Time now) {
    core_.now = now;
    if (const auto* const tracing = std::get_if<SetTracing>(&request)) {
        (void)tracer_.set(tracing->vhost, tracing->on);
        return administration_.answer(id, {});
    }
    if (!core_.serves() && changes_queue(request))
        return administration_.answer(id, {AdminOutcome::unavailable, kOutOfService, 0});
    std::visit(
        [&](auto& one) {
            if constexpr (requires { administration_.administer(id, one); })
                administration_.administer(id, one);
            else if constexpr (requires { operations_.administer(id, one); })
                operations_.administer(id, one);
            else if constexpr (requires { reset_.administer(id, one); })
                reset_.administer(id, one);
        },
        request);
}

void CoreState::store_group(GroupRecord record, Time now) {
    core_.now = now;
    core_.commits.add_group(record.group, std::move(record.bytes));
    core_.wait({core_.commits.ticket(), {}, Waiter::GroupStored{record.ticket}});
    // A group may wait for this one, and the commit under way for that group.
    if (shards_.any()) core_.commits.hurry();
    if (record.checkpoint) shards_.checkpoint();
    has_checkpoint_ |= record.checkpoint;
    snapshot_wanted_ |= record.checkpoint;
}

ClusterState CoreState::cluster_state() const {
    return {core_.topology.applied().index, encode_cluster_state(core_.topology)};
}

void CoreState::set_message_time(Milliseconds time, Time now) {
    core_.now = now;
    core_.clock.steer(time, now);
    core_.topology.for_each_queue([&](Queue& queue) {
        if (queue.needs_limit_checks) core_.list_to_run(queue);
    });
}

void CoreState::note_input(Time now) {
    core_.now = now;
    if (!core_.turn_began) core_.turn_began = core_.clock.at(now);
    sampler_.note_activity(now.monotonic);
    if (!core_.serves()) [[unlikely]]
        service_.check();
}

void CoreState::on_definitions() {
    // No part of a transaction may follow the marker of a closed queue.
    if (!core_.closed_queues.empty()) transactions_.finish_at_once();
    service_.on_definitions();
    confirms_.on_definitions();
    replication_.on_definitions();
    peers_.resume_held_batches();
}

void CoreState::on_left_service() {
    for (const auto& [shard, place] : core_.topology.shards()) give_up(shard);
    closing_.give_up();
}

bool CoreState::awaits(cluster::NodeId peer) const {
    const RemoteNode* const node = peers_.reachable(peer);
    return std::ranges::contains(awaited_relays_, peer) || confirms_.has_missed(peer) ||
           (node != nullptr && std::ranges::any_of(node->awaited, &AwaitedPublish::is_transient));
}

void CoreState::on_peer_up(cluster::NodeId id, ByteView name, Time now) {
    core_.now = now;
    transactions_.finish_at_once();
    RemoteNode& peer = peers_.begin_stream(id, name);
    confirms_.on_peer_up(id);
    flow_control_.send_alarm(peer);
    client_limits_.on_peer_up();
    mover_.send_moves(peer);
    leaders_.announce_shards(peer);
}

void CoreState::on_peer_down(cluster::NodeId id, bool gone, Time now) {
    core_.now = now;
    transactions_.finish_at_once();
    peers_.end_stream(peers_.of(id));
    if (!gone) return;
    confirms_.on_node_gone(id);
    shards_.on_node_gone(id);
}

void CoreState::give_up(cluster::NodeId shard) {
    acks_.on_failure(shard);
    ack_barriers_.give_up(shard);
    retries_.give_up(shard);
}

void CoreState::on_stream_ended(RemoteNode& peer) {
    acks_.on_failure(peer.id);
    leaders_.lose(peer);
    forwarded_sessions_.end_guests(peer);
    answers_.lose_stubs(peer);
    confirms_.lose_publishes(peer);
    core_.disk.forget_peer(peer.id);
    flow_control_.refresh();
}

void CoreState::on_durable(storage::Lsn lsn, Time now) {
    core_.now = now;
    if (shards_.any()) {
        shards_.on_durable(lsn);
        lsn = shards_.agreed();
    }
    settle_up_to(lsn);
}

void CoreState::on_group_message(cluster::Message message, Time now) {
    core_.now = now;
    replication_.on_group_message(std::move(message));
    settle_up_to(shards_.agreed());
}

void CoreState::settle_up_to(storage::Lsn lsn) {
    core_.commits.on_durable(lsn, core_.topology, core_.output.store);
    core_.waiters.run_due(core_.commits, *this);
    flow_control_.release_if_any();
}

bool CoreState::renew_disk_credit(std::uint64_t unreserved_bytes) {
    std::uint64_t in_transit = core_.commits.unsynced_bytes();
    for (const auto& [id, peer] : peers_.all()) in_transit += peer->unanswered_bytes;
    const bool has_news =
        core_.disk.renew({unreserved_bytes, in_transit, !core_.topology.shards().empty()});
    core_.own_queues.measure(core_.topology, core_.now.monotonic, core_.log);
    return flow_control_.holds_any() || (core_.clustered() && has_news);
}

void CoreState::on_disk_credit(Time now) {
    core_.now = now;
    for (const auto& [id, peer] : peers_.all()) flow_control_.send_alarm(*peer);
    flow_control_.release_if_any();
}

bool CoreState::reserve_memory(MemoryShare& share, std::uint64_t bytes, std::uint64_t spare_bytes) {
    if (core_.pinned.check_definitions(bytes + spare_bytes).has_error()) return false;
    core_.pinned.reserve_for_definitions(share, bytes);
    return true;
}

/// See OpenChannel::renews_queue.
static void renew_queues(const Sessions& sessions, QueueLimits& limits) {
    sessions.for_each_channel([&](const ChannelState& channel) {
        const VirtualHost* const vhost = channel.session->vhost;
        const QueueEntry* const entry =
            channel.renews_queue && vhost ? vhost->find_queue(channel.last_queue) : nullptr;
        if (entry && entry->here) limits.touch(*entry->here);
    });
}

void CoreState::delete_unused_queues() {
    for (const storage::QueueUid uid : queue_limits_.run_timers()) {
        Queue* const queue = core_.topology.find_queue(uid);
        if (!queue) continue;
        // Without its shard's lease, the requests of the queue's clients wait, so it may be in use.
        const ShardPlace* const shard = queue->entry.shard;
        if (queue->awaits_auto_delete || !shard || shard->has_recent_lease(core_.now.monotonic))
            (void)closing_.delete_unused(*queue);
        else
            queue_limits_.touch(*queue);
    }
}

void CoreState::on_timer(Time now) {
    core_.now = now;
    if (core_.observer) renew_queues(sessions_, queue_limits_);
    consumers_.run_slow_starts();
    service_.check();
    if (core_.serves()) delete_unused_queues();
    requeue_.close_overdue_channels(sessions_);
    flow_control_.nack_overdue();
    logins_.close_expired();
    revocations_.on_timer();
    if (sampler_.next() && *sampler_.next() <= now.monotonic) take_samples();
    if (!core_.clustered()) return;
    replication_.on_timer();
    for (const cluster::NodeId shard : retries_.overdue_shards()) give_up(shard);
    changes_.extend_log(shards_.missing_definitions());
    if (shards_.any()) settle_up_to(shards_.agreed());
}

/// Every event source ends here.
TurnOutput& CoreState::end_turn(Time now) {
    core_.now = now;
    // A correction must be in the same commit as the first message whose time depends on it.
    if (const auto correction = core_.clock.take_correction(now)) [[unlikely]]
        definitions_.store_clock(*correction);
    resume_long_work();
    deliver_and_commit();
    // A closed queue's marker must follow all that this turn has sent to the queue.
    if (closing_.is_active()) closing_.advance();
    // The next three steps need to know how far the queues have got in this turn.
    if (dispatcher_.take_caught_up()) flow_control_.release_if_any();
    dispatcher_.begin_turn();
    flow_control_.end_turn();
    // What has just been delivered need not be paged out.
    if (core_.commits.enabled()) paging_.page_out_if_needed();
    if (!core_.all_unacked.parked.empty()) consumers_.warn_of_unacked();
    // The clean stop lists the delivered messages, so no delivery or requeue may follow it.
    if (core_.stopping && !stop_ticket_) write_clean_stop();
    // Until here, a component may still refer to a channel that has failed in this turn.
    sessions_.end_turn();
    core_.turn_began.reset();
    if (core_.clock.differs(now) && core_.to_run.empty()) [[unlikely]]
        core_.clock.reconcile(now, core_.topology, core_.log);
    // Any step above can add items for other nodes, and ask for reads.
    if (!peers_.all().empty()) send_to_peers();
    read_gate_.end_turn();
    return core_.output;
}

/// Continues the work that takes several turns. It comes before the deliveries, so that its
/// messages go out in this turn, and share its commit.
inline void CoreState::resume_long_work() {
    if (core_.clustered()) mover_.follow_topology();
    // The work below has a budget of its own, or new commands could starve it.
    core_.client_work.begin_turn();
    if (administration_.is_importing()) administration_.resume();
    administration_.resume_delayed();
    operations_.resume();
    if (core_.clustered()) catch_up_.resume();
    // An import may have withdrawn a right, and no consumer may get a message without it.
    if (!core_.changed_users.empty()) revocations_.enforce_changes();
    if (may_go_on()) sessions_.resume_yielded();
    // The steps above cause events too.
    if (!core_.events.empty()) event_exchange_.publish();
    if (!core_.stopping) trim_caches(core_);
}

/// Repeats its steps, because a waiter that has run can release commands and messages.
inline void CoreState::deliver_and_commit() {
    do {
        // Released acks give consumers credit, and a close waits for its channels' acks.
        if (sessions_.order().has_released()) sessions_.resume_ordered();
        if (changes_.resume_waiting()) flow_control_.release_if_any();
        if (acks_.holds_any()) acks_.release();
        if (sessions_.has_parked_closes()) sessions_.resume_closes(changes_.last_answered());
        if (core_.serves()) dispatcher_.run_all();
        // A delivery lets a blocked worker publish its result, and makes room for a dead letter.
        if (std::exchange(core_.has_blocked_worker, false)) flow_control_.release_if_any();
        dead_letters_.wake_waiting();
        // The commit follows the deliveries, because what they have settled need not be written.
        // It must not cut a transaction in two.
        if (!transactions_.is_under_way() &&
            (snapshot_wanted_ || core_.commits.due(core_.now.monotonic, core_.topology)))
            build_commit();
        consumers_.resume_queues();
    } while (core_.waiters.run_due(core_.commits, *this) || sessions_.order().has_released() ||
             (has_queues_to_run() && dispatcher_.turn_has_room()));
}

/// The first two steps add to the batches that the third one ends.
void CoreState::send_to_peers() {
    forwarded_sessions_.send_forwarded_effects();
    client_limits_.send_counts_to_peers();
    peers_.end_turn();
}

/// Null: the queue is gone.
void CoreState::arrived_from_disk(Queue* queue) {
    if (!queue) return;
    core_.list_to_run(*queue);
    basic_.resume_gets(*queue);
}

void CoreState::build_commit() {
    transactions_.on_commit_built();
    const Ticket built = core_.commits.ticket();
    shards_.submit();
    const storage::Lsn last = core_.commits.build(core_.output.store, core_.topology);
    shards_.on_built(last);
    if (std::exchange(has_checkpoint_, false)) checkpoint_at_ = last;
    if (std::exchange(snapshot_wanted_, false)) core_.wait({built, {}, Waiter::SnapshotWanted{}});
}

std::optional<Milliseconds> CoreState::next_deadline() const {
    if (has_work_left()) return Milliseconds(0);
    std::optional<Milliseconds> deadline;
    const auto consider = [&](std::optional<Milliseconds> one) {
        if (one && (!deadline || *one < *deadline)) deadline = one;
    };
    consider(core_.commits.deadline());
    consider(consumers_.next_slow_start());
    if (core_.serves()) consider(queue_limits_.next_timer());
    consider(paging_.next_page_out());
    consider(read_gate_.next_deadline());
    consider(flow_control_.next_deadline());
    consider(sampler_.next());
    consider(logins_.next_deadline());
    consider(revocations_.next_deadline());
    consider(operations_.next_deadline());
    consider(sessions_.next_close_check());
    if (core_.clustered()) {
        consider(service_.next_deadline());
        consider(closing_.next_deadline());
        consider(replication_.next_deadline());
    }
    return deadline;
}

void CoreState::begin_stop(Time now) {
    core_.now = now;
    core_.stopping = true;
    for (auto& lane : sessions_.all()) {
        for (auto& session : lane) {
            if (!session || session->closing) continue;
            session->ended_by = EndedBy::broker;
            core_.effects(session->lane)
                .push_back(SessionFailed{
                    session->id,
                    amqp::AmqpError{
                        amqp::ReplyCode::connection_forced,
                        "broker forced connection closure with reason 'shutdown'"}});
        }
    }
    forwarded_sessions_.end_guests();
    service_.check();
}

}  // namespace lvt::broker
