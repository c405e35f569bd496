#include "broker/core/core.h"

#include "broker/core/api/link_queues.h"
#include "broker/core/core_state.h"
#include "broker/core/definitions/cluster_state.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/queue/page_codec.h"

namespace lvt::broker {

Core::Core(CoreOptions options, std::size_t lanes, Random& random, LogSink& log)
    : state_(std::make_unique<CoreState>(std::move(options), lanes, random, log)) {}
Core::~Core() = default;

void Core::set_node(ClusterNode node) { state_->set_node(node); }
storage::RecoveryVisitor& Core::recovery(storage::Lsn copied) {
    state_->recovery().set_copied(copied);
    return state_->recovery();
}
Result<void> Core::finish_recovery(storage::Lsn last, Time now) {
    return state_->finish_recovery(last, now);
}
void Core::apply(LaneIndex lane, CommandBatch& batch, Time now) { state_->apply(lane, batch, now); }
void Core::administer(AdminId id, AdminRequest& request, Time now) {
    state_->administer(id, request, now);
}
const Topology& Core::topology() const { return state_->topology(); }
void Core::on_login(LaneIndex lane, SessionId session, LoginResult result, Time now) {
    state_->on_login(lane, session, std::move(result), now);
}
void Core::on_access(const AccessCheck& check, AccessAnswer answer, Time now) {
    state_->on_access(check, std::move(answer), now);
}
const Bytes* Core::find_password_hash(ByteView user) const {
    const User* const found = topology().find_user(user);
    return found ? &found->password_hash : nullptr;
}
void Core::on_durable(storage::Lsn lsn, Time now) { state_->on_durable(lsn, now); }
void Core::on_read(LoadedBatch batch, Time now) { state_->on_read(std::move(batch), now); }
void Core::on_page(LoadedPage page, Time now) { state_->on_page(std::move(page), now); }
void Core::on_pages_settled(std::uint64_t bytes, Time) { state_->on_pages_settled(bytes); }
void Core::on_want_snapshot(storage::Lsn, Time) { state_->on_want_snapshot(); }
std::optional<cluster::LogStore> Core::take_group_log() {
    return state_->recovery().take_group_log();
}
void Core::store_group(GroupRecord record, Time now) {
    state_->store_group(std::move(record), now);
}
void Core::on_retired(storage::Lsn last, Time) { state_->on_retired(last); }
void Core::on_alarm(AlarmState alarm, Time now) { state_->on_alarm(alarm, now); }
void Core::relieve_memory(std::uint64_t excess_bytes, bool persists, Time now) {
    state_->relieve_memory(excess_bytes, persists, now);
}
void Core::set_refuses_clients(bool refuses, Time now) {
    state_->set_refuses_clients(refuses, now);
}
void Core::free_sparse_chunks() { state_->free_sparse_chunks(); }
void Core::set_pinned_bytes_max(std::uint64_t bytes) { state_->set_pinned_bytes_max(bytes); }
bool Core::renew_disk_credit(std::uint64_t unreserved_bytes) {
    return state_->renew_disk_credit(unreserved_bytes);
}
void Core::on_disk_credit(Time now) { state_->on_disk_credit(now); }
bool Core::reserve_memory(MemoryShare& share, std::uint64_t bytes, std::uint64_t spare_bytes) {
    return state_->reserve_memory(share, bytes, spare_bytes);
}
void Core::on_committed(const std::vector<ClusterEntry>& entries, Time now) {
    state_->on_committed(entries, now);
}
void Core::on_group_message(cluster::Message message, Time now) {
    state_->on_group_message(std::move(message), now);
}
Result<void> Core::on_installed(std::uint64_t index, ByteView state, Time now) {
    return state_->on_installed(index, state, now);
}
ClusterState Core::cluster_state() const { return state_->cluster_state(); }
void Core::on_leading(Time now) { state_->on_leading(now); }
void Core::note_voters(std::vector<cluster::NodeId> voters) {
    state_->note_voters(std::move(voters));
}
void Core::hold_shards() { state_->hold_shards(); }
void Core::on_joined(Time now) { state_->on_joined(now); }
void Core::on_peer_up(cluster::NodeId peer, ByteView name, Time now) {
    state_->on_peer_up(peer, name, now);
}
void Core::on_peer_down(cluster::NodeId peer, bool gone, Time now) {
    state_->on_peer_down(peer, gone, now);
}
Result<void> Core::on_peer_batch(cluster::NodeId peer, ByteView batch, Time now) {
    return state_->on_peer_batch(peer, batch, now);
}
void Core::name_peer(cluster::NodeId peer, ByteView name) { state_->name_peer(peer, name); }
void Core::relay(cluster::NodeId peer, Bytes bytes) { state_->relay(peer, std::move(bytes)); }
void Core::on_timer(Time now) { state_->on_timer(now); }
TurnOutput& Core::end_turn(Time now) { return state_->end_turn(now); }
std::optional<Milliseconds> Core::next_deadline() const { return state_->next_deadline(); }
bool Core::has_work_left() const { return state_->has_work_left(); }
std::size_t Core::read_bytes_max() const { return state_->read_bytes_max(); }
void Core::begin_stop(Time now) { state_->begin_stop(now); }
bool Core::stopped() const { return state_->stopped(); }
bool Core::set_tracing(ByteView vhost, bool on) { return state_->set_tracing(vhost, on); }
BrokerReading Core::stats() const { return state_->stats(); }
ObjectTotals Core::object_totals() const { return state_->object_totals(); }
AlarmState Core::alarm() const { return state_->alarm(); }
const StorageFindings& Core::findings() const { return state_->context().findings; }
Milliseconds Core::message_time(Time now) const { return state_->context().clock.at(now); }
void Core::hold_message_clock() { state_->context().clock.hold(); }
void Core::set_message_time(Milliseconds time, Time now) {
    CoreContext& core = state_->context();
    core.now = now;
    core.clock.steer(time, now);
    core.topology.for_each_queue([&](Queue& queue) {
        if (queue.needs_limit_checks) core.list_to_run(queue);
    });
}
const BrokerStats& Core::counters() const { return state_->counters(); }
const DeprecatedUses& Core::deprecated_uses() const { return state_->deprecated_uses(); }
const RabbitMqFeatures& Core::features() const { return state_->features(); }

const std::set<Bytes>& Core::loopback_users() const { return state_->loopback_users(); }
CoreStatus Core::status() const { return state_->status(); }

std::uint64_t Core::memory_bytes() const { return state_->memory_bytes(); }
const MessageGauge& Core::message_gauge() const { return state_->context().message_bytes; }
Core::IncomingBytes Core::incoming_bytes() const {
    const CoreContext& core = state_->context();
    return {core.deferred_bytes, core.commits.unsynced_bytes()};
}
std::vector<QueueListing> Core::list_queues(ByteView vhost) const {
    return state_->list_queues(vhost);
}
const std::vector<std::vector<std::unique_ptr<SessionState>>>& Core::sessions() const {
    return state_->sessions();
}
std::unordered_map<std::uint64_t, std::uint64_t> Core::unconfirmed() const {
    return state_->unconfirmed();
}
std::vector<Bytes> Core::list_vhosts() const {
    std::vector<Bytes> out;
    for (const auto& [name, vhost] : state_->topology().vhosts()) out.push_back(name);
    return out;
}
std::vector<ShardStatus> Core::shard_status() const { return state_->shard_status(); }
std::vector<UserListing> Core::list_users() const {
    std::vector<UserListing> out;
    for (const auto& [name, user] : state_->topology().users()) out.push_back({name, user.tags});
    return out;
}

CoreState::CoreState(CoreOptions options, std::size_t lanes, Random& random, LogSink& log)
    : core_(std::move(options), random, log), sessions_(core_, lanes, *this) {}

void CoreState::administer(AdminId id, AdminRequest& request, Time now) {
    core_.now = now;
    if (const auto* const tracing = std::get_if<SetTracing>(&request)) {
        (void)tracer_.set(tracing->vhost, tracing->on);
        return administration_.answer(id, {});
    }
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
    snapshot_wanted_ |= record.checkpoint;
}

ClusterState CoreState::cluster_state() const {
    return {core_.topology.applied().index, encode_cluster_state(core_.topology)};
}

void CoreState::note_input(Time now) {
    core_.now = now;
    if (!core_.turn_began) core_.turn_began = core_.clock.at(now);
    sampler_.note_activity(now.monotonic);
}

void CoreState::on_peer_up(cluster::NodeId id, ByteView name, Time now) {
    core_.now = now;
    transactions_.finish_at_once();
    RemoteNode& peer = peers_.begin_stream(id, name);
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

void CoreState::on_stream_ended(RemoteNode& peer) {
    leaders_.lose(peer);
    forwarded_sessions_.end_guests(peer);
    answers_.lose_stubs(peer);
    if (auto deletions = silent_nodes_.on_stream_ended(peer); !deletions.empty())
        (void)changes_.propose(ChangeDefinitions{std::move(deletions), {}}, Proposal::Nothing{});
    confirms_.lose_publishes(peer);
    core_.disk.set_peer(peer.id, DiskCredit::kAmpleBytes);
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
    const std::uint64_t reported = core_.disk.reported_bytes();
    core_.disk.renew(unreserved_bytes);
    core_.own_queues.measure(core_.topology, core_.now.monotonic, core_.log);
    return flow_control_.holds_any() ||
           (core_.clustered() && core_.disk.reported_bytes() != reported);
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

/// A waiting link renews its source in real time, which the test kit's clock outruns.
static void renew_link_sources(const Sessions& sessions, QueueLimits& limits) {
    sessions.for_each_channel([&](const ChannelState& channel) {
        const SessionState& session = *channel.session;
        if (session.mechanism != kDirectMechanism || !session.vhost ||
            channel.id.value() != kLinkChannel)
            return;
        const QueueEntry* const entry = session.vhost->find_queue(channel.last_queue);
        if (entry && entry->here) limits.touch(*entry->here);
    });
}

void CoreState::on_timer(Time now) {
    core_.now = now;
    if (core_.observer) renew_link_sources(sessions_, queue_limits_);
    consumers_.run_slow_starts();
    for (const storage::QueueUid uid : queue_limits_.run_timers()) {
        Queue* const queue = core_.topology.find_queue(uid);
        if (!queue) continue;
        // Without a lease, the requests of the queue's clients wait, so the queue may be in use.
        const ShardPlace* const shard = queue->entry.shard;
        if (changes_.can_judge(queue->entry) &&
            (queue->awaits_auto_delete || !shard || shard->has_recent_lease(now.monotonic)))
            changes_.delete_queue(queue->entry);
        else
            queue_limits_.touch(*queue);
    }
    requeue_.close_overdue_channels(sessions_);
    flow_control_.nack_overdue();
    logins_.close_expired();
    revocations_.on_timer();
    changes_.fail_overdue_proposals();
    if (sampler_.next() && *sampler_.next() <= now.monotonic) take_samples();
    if (!core_.clustered()) return;
    confirms_.on_timer();
    if (silent_nodes_.on_timer()) (void)changes_.propose(ChangeDefinitions{}, Proposal::Nothing{});
    replication_.on_timer();
    changes_.extend_log(shards_.missing_definitions());
    if (shards_.any()) settle_up_to(shards_.agreed());
}

/// Every event source ends here. Hand-outs come first: what is settled by them need not be written.
TurnOutput& CoreState::end_turn(Time now) {
    core_.now = now;
    if (const auto correction = core_.clock.take_correction(now)) [[unlikely]]
        definitions_.store_clock(*correction);
    if (core_.clustered()) {
        changes_.answer_applied();
        answers_.answer_gone();
        mover_.follow_topology();
    }
    core_.client_work.begin_turn();
    if (administration_.is_importing()) administration_.resume();
    administration_.resume_delayed();
    operations_.resume();
    if (core_.clustered()) catch_up_.resume();
    if (!core_.changed_users.empty()) revocations_.enforce_changes();
    if (may_go_on()) sessions_.resume_yielded();
    if (!core_.events.empty()) event_exchange_.publish();
    if (!core_.stopping) trim_caches(core_);
    do {
        if (sessions_.order().has_released()) sessions_.resume_ordered();
        if (sessions_.has_parked_closes() && sessions_.begin_close_check()) {
            access_.resume_closes();
            leader_wait_.resume_closes();
        }
        dispatcher_.run_all();
        if (std::exchange(core_.has_blocked_worker, false)) flow_control_.release_if_any();
        dead_letters_.wake_waiting();
        if (!transactions_.is_under_way() &&
            (snapshot_wanted_ || core_.commits.due(core_.now.monotonic, core_.topology)))
            build_commit();
        consumers_.resume_queues();
    } while (core_.waiters.run_due(core_.commits, *this) || sessions_.order().has_released() ||
             (!core_.to_run.empty() && dispatcher_.turn_has_room()));
    if (dispatcher_.take_caught_up()) flow_control_.release_if_any();
    dispatcher_.begin_turn();
    flow_control_.end_turn();
    if (core_.commits.enabled()) paging_.page_out_if_needed();
    if (!core_.all_unacked.parked.empty()) consumers_.warn_of_unacked();
    if (core_.stopping && !stop_ticket_) write_clean_stop();
    sessions_.end_turn();
    core_.turn_began.reset();
    if (core_.clock.differs(now) && core_.to_run.empty()) [[unlikely]]
        core_.clock.reconcile(now, core_.topology, core_.log);
    if (!peers_.all().empty()) {
        forwarded_sessions_.send_forwarded_effects();
        client_limits_.send_counts_to_peers();
        peers_.end_turn();
    }
    read_gate_.end_turn();
    return core_.output;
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
    shards_.on_built(core_.commits.build(core_.output.store, core_.topology));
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
    consider(queue_limits_.next_timer());
    consider(paging_.next_page_out());
    consider(read_gate_.next_deadline());
    consider(flow_control_.next_deadline());
    consider(sampler_.next());
    consider(logins_.next_deadline());
    consider(revocations_.next_deadline());
    consider(operations_.next_deadline());
    if (sessions_.has_parked_closes()) {
        consider(sessions_.skipped_close_check());
        consider(leader_wait_.next_close_deadline());
    }
    if (core_.clustered()) {
        consider(changes_.next_deadline());
        consider(confirms_.next_deadline());
        consider(silent_nodes_.next_deadline());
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
    access_.on_stop();
    forwarded_sessions_.end_guests();
}

}  // namespace lvt::broker
