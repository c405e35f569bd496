// CoreState: implements Core. It owns the components (see README.md) and passes each event to
// those that it concerns. No component knows it.
//
//   core_state.cc     turns, timers and entry points
//   core_dispatch.cc  which component handles a command or a peer's item
//   core_listing.cc   statistics and listings
//   core_observation.cc  what the test kit needs
//   core_recovery.cc  the end of a start, and a clean stop
#pragma once

#include "broker/core/admin/administration.h"
#include "broker/core/admin/event_exchange.h"
#include "broker/core/admin/queue_operations.h"
#include "broker/core/admin/queue_reset.h"
#include "broker/core/admin/spare_memory.h"
#include "broker/core/admin/stats_sampler.h"
#include "broker/core/api/pending_work.h"
#include "broker/core/commit/recovery.h"
#include "broker/core/context/client_limits.h"
#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/core.h"
#include "broker/core/definitions/queue_closing.h"
#include "broker/core/definitions/service.h"
#include "broker/core/delivery/read_gate.h"
#include "broker/core/delivery/settlement.h"
#include "broker/core/failover/consumer_takeover.h"
#include "broker/core/failover/replication_events.h"
#include "broker/core/methods/access_gate.h"
#include "broker/core/methods/acks.h"
#include "broker/core/methods/basic_methods.h"
#include "broker/core/methods/exchange_methods.h"
#include "broker/core/methods/logins.h"
#include "broker/core/methods/message_picker.h"
#include "broker/core/methods/moves.h"
#include "broker/core/methods/queue_deletions.h"
#include "broker/core/methods/queue_methods.h"
#include "broker/core/methods/revocations.h"
#include "broker/core/methods/session_methods.h"
#include "broker/core/methods/table_writes.h"
#include "broker/core/methods/transaction_buffer.h"
#include "broker/core/methods/transactions.h"
#include "broker/core/methods/wills.h"
#include "broker/core/remote/forwarded_publishes.h"
#include "broker/core/remote/forwarded_sessions.h"
#include "broker/core/remote/publish_confirms.h"
#include "broker/core/remote/remote_answers.h"
#include "broker/core/remote/remote_mover.h"
#include "broker/core/remote/remote_publishes.h"
#include "broker/core/remote/remote_queues.h"
#include "broker/core/replication/late_acks.h"
#include "broker/core/stream/streams.h"

#include <algorithm>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

class CoreState final : public Core,
                        private QueueListener,
                        private SessionListener,
                        private PeerListener,
                        private ServiceListener,
                        private WaiterListener {
public:
    CoreState(CoreOptions options, std::size_t lanes, Random& random, LogSink& log);

    void set_node(ClusterNode node) override {
        core_.node = node;
        core_.topology.set_node(node.id);
    }
    storage::RecoveryVisitor& recovery(storage::Lsn copied) override {
        recovery_.set_copied(copied);
        return recovery_;
    }
    Result<void> finish_recovery(storage::Lsn last, Time now) override;
    void apply(LaneIndex lane, CommandBatch& batch, Time now) override;
    void administer(AdminId id, AdminRequest& request, Time now) override;
    void on_login(LaneIndex lane, SessionId session, LoginResult result, Time now) override {
        core_.now = now;
        logins_.on_result(lane, session, std::move(result));
    }
    void on_access(const AccessCheck& check, AccessAnswer answer, Time now) override {
        note_input(now);
        if (check.number == AccessCheck::kOfConsumers)
            return revocations_.on_answer(check, std::move(answer));
        access_.on_answer(check, std::move(answer));
    }
    const Bytes* find_password_hash(ByteView user) const override {
        const User* const found = core_.topology.find_user(user);
        return found ? &found->password_hash : nullptr;
    }
    void on_durable(storage::Lsn lsn, Time now) override;
    void on_want_snapshot(storage::Lsn last, Time now) override;
    void on_retired(storage::Lsn /*last*/, Time /*now*/) override { paging_.reclaim_when_empty(); }
    void on_read(LoadedBatch batch, Time now) override {
        core_.now = now;
        read_gate_.on_read(batch);
        if (!catch_up_.on_read(batch)) arrived_from_disk(paging_.on_read(std::move(batch)));
    }
    void on_page(LoadedPage page, Time now) override {
        core_.now = now;
        read_gate_.on_page(page);
        for (Queue* const queue : paging_.on_page(page)) arrived_from_disk(queue);
    }
    void on_pages_settled(std::uint64_t bytes, Time /*now*/) override {
        paging_.on_pages_settled(bytes);
    }
    void on_alarm(AlarmState alarm, Time now) override {
        core_.now = now;
        event_exchange_.on_alarm(core_.own_alarm, alarm);
        flow_control_.on_alarm(alarm);
    }
    void relieve_memory(std::uint64_t excess_bytes, bool persists, Time now) override {
        core_.now = now;
        release_spare_memory(core_.topology, sessions_);
        if (persists) transaction_buffer_.relieve_alarm(excess_bytes);
    }
    void set_refuses_clients(bool refuses, Time now) override {
        core_.now = now;
        queue_limits_.set_refuses_clients(refuses);
    }
    void free_sparse_chunks() override { chunk_watch_.check(core_.topology, core_.pool); }
    void set_pinned_bytes_max(std::uint64_t bytes) override { core_.pinned.set_limit(bytes); }
    bool renew_disk_credit(std::uint64_t unreserved_bytes) override;
    void on_disk_credit(Time now) override;
    std::uint64_t replica_disk_bytes() const override { return shards_.disk_bytes(); }
    bool reserve_memory(
        MemoryShare& share, std::uint64_t bytes, std::uint64_t spare_bytes) override;
    AlarmState alarm() const override { return core_.own_alarm; }
    const StorageFindings& findings() const override { return core_.findings; }
    Milliseconds message_time(Time now) const override { return core_.clock.at(now); }
    void hold_message_clock() override { core_.clock.hold(); }
    void set_message_time(Milliseconds time, Time now) override;
    Milliseconds elapsed(Time now) const override { return core_.clock.elapsed(now); }
    void on_timer(Time now) override;
    void set_observer(CoreObserver& observer) override;
    void catch_up(Time now) override;
    PendingWork pending_work() const override;
    void check_invariants() const override;
    TurnOutput& end_turn(Time now) override;
    std::optional<Milliseconds> next_deadline() const override;
    std::size_t read_bytes_max() const override {
        return flow_control_.pacing_works() ? std::numeric_limits<std::size_t>::max()
                                            : settlement_.read_bytes_max();
    }
    bool has_work_left() const override {
        return has_queues_to_run() || !core_.events.empty() || may_go_on() ||
               administration_.is_importing() || operations_.has_work() ||
               sessions_.order().has_released() || !core_.changed_users.empty();
    }
    void begin_stop(Time now) override;
    bool stopped() const override {
        return core_.stopping && stop_ticket_ && core_.commits.durable(*stop_ticket_);
    }

    std::optional<cluster::LogStore> take_group_log() override {
        return recovery_.take_group_log();
    }
    void store_group(GroupRecord record, Time now) override;
    void on_committed(const std::vector<ClusterEntry>& entries, Time now) override {
        core_.now = now;
        changes_.on_committed(entries);
        on_definitions();
        if (shards_.any()) settle_up_to(shards_.agreed());
    }
    void on_group_message(cluster::Message message, Time now) override;
    Result<void> on_installed(std::uint64_t index, ByteView state, Time now) override {
        core_.now = now;
        LVT_TRY(changes_.on_installed(index, state));
        on_definitions();
        return {};
    }
    ClusterState cluster_state() const override;
    void on_leading(Time now) override {
        core_.now = now;
        changes_.on_leading();
    }
    void hold_shards() override { shards_.await_join(); }
    void on_joined(Time now) override {
        core_.now = now;
        changes_.on_joined();
        service_.on_joined();
        shards_.on_joined();
    }
    bool on_lease(Milliseconds until, Time now) override {
        core_.now = now;
        return service_.on_lease(until);
    }
    void on_settled(std::uint64_t index, Time now) override {
        core_.now = now;
        changes_.on_settled(index);
    }
    void expel(ClusterNode lost, Time now) override {
        core_.now = now;
        service_.expel(lost);
    }
    bool is_serving(Time now) const override {
        return service_.is_listed() && now.monotonic < core_.serves_until;
    }
    bool awaits(cluster::NodeId peer) const override;
    void on_peer_up(cluster::NodeId id, ByteView name, Time now) override;
    void on_peer_down(cluster::NodeId id, bool gone, Time now) override;
    Result<void> on_peer_batch(cluster::NodeId id, ByteView bytes, Time now) override {
        note_input(now);
        core_.output.grown_bytes += bytes.size();
        return peers_.on_batch(id, bytes);
    }
    void name_peer(cluster::NodeId id, ByteView name) override { peers_.of(id).name = name; }
    void relay(cluster::NodeId id, Bytes bytes) override { peers_.relay(id, std::move(bytes)); }
    void await_relayed(std::vector<cluster::NodeId> peers) override {
        awaited_relays_ = std::move(peers);
    }
    bool set_tracing(ByteView vhost, bool on) override { return tracer_.set(vhost, on); }
    BrokerReading stats() const override;
    ObjectTotals object_totals() const override;
    const BrokerStats& counters() const override { return core_.stats; }
    const DeprecatedUses& deprecated_uses() const override { return core_.deprecated_uses; }
    const RabbitMqFeatures& features() const override { return core_.options.features; }
    const std::set<Bytes>& loopback_users() const override { return core_.options.loopback_users; }
    CoreStatus status() const override;
    std::uint64_t memory_bytes() const override;
    const MessageGauge& message_gauge() const override { return core_.message_bytes; }
    IncomingBytes incoming_bytes() const override {
        return {core_.deferred_bytes, core_.commits.unsynced_bytes()};
    }
    std::vector<QueueListing> list_queues(ByteView vhost) const override;
    std::vector<Bytes> list_vhosts() const override;
    std::vector<UserListing> list_users() const override;
    std::unordered_map<std::uint64_t, std::uint64_t> unconfirmed() const override {
        auto counts = core_.waiters.unconfirmed();
        retries_.count_unconfirmed(counts);
        return counts;
    }
    const Topology& topology() const override { return core_.topology; }
    const Sessions::ByLane& sessions() const override { return sessions_.all(); }
    std::vector<ShardStatus> shard_status() const override { return shards_.status(); }

private:
    /// Commands that have yielded also wait for free memory, unless the broker stops.
    bool may_go_on() const {
        return sessions_.has_yielded() && (core_.stopping || !paging_.holds_up());
    }
    bool has_queues_to_run() const { return !core_.to_run.empty() && core_.serves(); }
    // These are the three parts of end_turn().
    void resume_long_work();
    void deliver_and_commit();
    void send_to_peers();

    void build_commit();
    void on_definitions();
    void delete_unused_queues();
    void arrived_from_disk(Queue* queue);
    void take_samples();
    /// Fails all that this node has sent to the shard and that has no answer, in one piece.
    void give_up(cluster::NodeId shard);
    void write_clean_stop();
    /// Something has come from a lane or another node.
    void note_input(Time now);
    /// It is durable, and agreed on, as far as clients are concerned.
    void settle_up_to(storage::Lsn lsn);

    template <class Command>
    void dispatch(LaneIndex lane, Command& command);
    template <class Command>
    void dispatch_to_session(LaneIndex lane, Command& command);
    template <class Command>
    void dispatch_to_channel(ChannelState& channel, Command& command);
    template <class M>
    bool awaits_definitions(const ChannelState& channel, const M& method) const;
    void perform(ChannelState& channel, Publish& command);
    void perform(ChannelState& channel, PublishWill& command);
    void perform(ChannelState& channel, Perform& command);
    void perform(ChannelState& channel, CheckWrite& command);
    void perform(ChannelState& channel, PublishRefused& command);
    void perform(ChannelState& channel, AwaitDurable& command);
    /// Counts a method against the turn's time. Returns false if it has parked it for a later turn.
    template <class Command>
    bool admits_method(ChannelState& channel, Command& command);
    /// Runs a command that is about a queue, and waits and fails like the method M.
    template <class M, class Command, class Component>
    void perform_like(ChannelState& channel, Command& command, ByteView queue,
                      Component& component);
    Done check_write(const ChannelState& channel, const RoutingTarget& target);
    void publish_once(ChannelState& channel, PublishOnce& command);
    /// `last`: of many commands in one batch.
    void pace(LaneIndex lane, const LaneCommand& last);
    /// A publish may take long if its route is not known, or leads to many queues. False where it is to be done in this turn.
    template <class Command>
    bool yield_if_long(ChannelState& channel, Command& command);

    // SessionListener
    void perform(LaneIndex lane, LaneCommand& command) override;
    void on_channel_ended(ChannelState& channel) override {
        session_methods_.tear_down(channel, {});
    }
    void on_yield(SessionState& session, bool waits) override {
        flow_control_.set(session, ThrottleReason::turn, waits);
    }
    void on_client_gone(SessionState& session) override { remote_.stop_consumers(session); }
    // PeerListener
    Result<void> take(RemoteNode& peer, PeerItem& item) override;
    void on_batch_handled(RemoteNode& peer) override { forwarded_publishes_.answer(peer); }
    void on_stream_ended(RemoteNode& peer) override;
    // ServiceListener
    void on_left_service() override;
    // WaiterListener
    void on_due(Waiter& waiter) override;
    // QueueListener
    void on_readable(Queue& queue) override { basic_.resume_gets(queue); }
    void on_delivered(
        ChannelState& channel, const Queue& queue, const Message& message,
        bool redelivered) override {
        tracer_.on_delivered(channel, queue, message, redelivered);
    }
    void on_empty(Queue& queue) override { definitions_.forget_ttls(queue); }
    void on_stream_due(Queue& queue) override { streams_.run(queue); }

    // The components, lowest layer first. Constructors only store their references, so a component
    // may name a later one, as the implementation of a callback interface.
    CoreContext core_;
    Recovery recovery_{core_.topology, core_.commits, core_.log};
    Peers peers_{core_, *this};
    ClientLimits client_limits_{core_, sessions_, peers_};
    FlowControl flow_control_{core_, sessions_, peers_};

    Paging paging_{core_};
    ReadGate read_gate_{core_};
    Consumers consumers_{core_};
    Enqueuer enqueuer_{core_, dispatcher_};
    DeadLetters dead_letters_{core_, enqueuer_, mover_};
    Requeue requeue_{core_, consumers_, dead_letters_};
    QueueLimits queue_limits_{core_, paging_, requeue_, dead_letters_};
    Dispatcher dispatcher_{core_, paging_, consumers_, dead_letters_, queue_limits_, *this};
    Settlement settlement_{core_, consumers_, dead_letters_, requeue_};
    DirectReplies replies_{core_, sessions_, peers_};

    StreamReader stream_reader_{core_, paging_};
    Streams streams_{core_, consumers_, queue_limits_, stream_reader_, *this};

    Shards shards_{core_, recovery_.queue_log(), leaders_};
    ShardCatchUp catch_up_{core_, shards_, recovery_.queue_log()};
    ShardLeftovers leftovers_{core_, peers_, shards_};
    LateAcks late_acks_{core_, sessions_, settlement_};

    ForwardedSessions forwarded_sessions_{core_, sessions_, replies_};
    ForwardedPublishes forwarded_publishes_{core_, enqueuer_, dead_letters_, shards_};
    RemoteMover mover_{core_, peers_, dead_letters_, forwarded_publishes_};
    PublishConfirms confirms_{core_, sessions_, flow_control_, mover_, *this};
    PublishRetries retries_{core_, sessions_, peers_, shards_, forwarded_publishes_, confirms_};
    std::vector<cluster::NodeId> awaited_relays_;
    RemotePublishes remote_publishes_{
        core_, sessions_, peers_, flow_control_, enqueuer_, dead_letters_, retries_, confirms_};
    LeaderWait leader_wait_{core_, sessions_, peers_, flow_control_, forwarded_sessions_, retries_};
    DetachedDeliveries detached_{
        core_, paging_, queue_limits_, settlement_, sessions_, peers_, late_acks_};
    AckBarriers ack_barriers_{core_, sessions_, peers_, shards_, confirms_, detached_};
    RemoteQueues remote_{core_, sessions_, peers_, leader_wait_, detached_, ack_barriers_};
    ConsumerFailover consumer_failover_{core_, sessions_, consumers_, queue_limits_, remote_};
    RemoteAnswers answers_{
        core_, sessions_, peers_, confirms_, leader_wait_, ack_barriers_, consumer_failover_};

    Proposals proposals_{core_};
    Definitions definitions_{
        core_,
        sessions_,
        client_limits_,
        consumers_,
        queue_limits_,
        dispatcher_,
        consumer_failover_,
        proposals_};
    ClusterChanges changes_{core_, sessions_, proposals_, definitions_};
    Service service_{core_, sessions_, peers_, flow_control_, changes_, *this};
    QueueClosing closing_{
        core_, peers_, queue_limits_, retries_, consumer_failover_, definitions_, changes_};

    Tracer tracer_{core_, peers_, flow_control_, enqueuer_, dead_letters_};
    Acks acks_{core_, sessions_, peers_, settlement_, streams_, remote_};
    TransactionBuffer transaction_buffer_{core_, sessions_};
    Publishing publishing_{
        core_,
        sessions_,
        flow_control_,
        paging_,
        enqueuer_,
        dead_letters_,
        dispatcher_,
        replies_,
        remote_publishes_,
        leader_wait_,
        tracer_,
        transaction_buffer_};
    TableWrites table_writes_{core_, flow_control_, leader_wait_, changes_, publishing_};
    Wills wills_{core_, leader_wait_, publishing_};
    Moves moves_{core_, sessions_, flow_control_, enqueuer_, leader_wait_, publishing_};
    Transactions transactions_{
        core_, sessions_, peers_, leader_wait_, ack_barriers_, acks_, enqueuer_, publishing_};
    ExchangeMethods exchange_methods_{core_, changes_, sessions_};
    QueueMethods queue_methods_{
        core_, sessions_, queue_limits_, dispatcher_, replies_, remote_, changes_};
    QueueDeletions deletions_{core_, sessions_, remote_, definitions_, changes_, closing_};
    BasicMethods basic_{
        core_,
        sessions_,
        paging_,
        consumers_,
        requeue_,
        queue_limits_,
        dispatcher_,
        replies_,
        remote_,
        changes_,
        closing_,
        tracer_,
        transactions_,
        queue_methods_,
        streams_,
        forwarded_sessions_};
    MessagePicker picker_{core_, sessions_, paging_, dispatcher_};
    Revocations revocations_{core_, sessions_};
    Logins logins_{core_, sessions_, revocations_};
    AccessGate access_{core_, sessions_, flow_control_};
    SessionMethods session_methods_{
        core_,
        sessions_,
        client_limits_,
        consumers_,
        requeue_,
        replies_,
        remote_,
        changes_,
        transactions_,
        basic_};

    ConsumerTakeover takeover_{core_, sessions_, queue_limits_, consumer_failover_, acks_, basic_};
    ShardLeaders leaders_{
        core_,
        sessions_,
        peers_,
        shards_,
        catch_up_,
        forwarded_sessions_,
        mover_,
        retries_,
        leader_wait_,
        detached_,
        ack_barriers_,
        consumer_failover_,
        answers_,
        proposals_,
        definitions_,
        transactions_,
        basic_};
    ReplicationEvents replication_{
        shards_,
        catch_up_,
        leftovers_,
        retries_,
        leader_wait_,
        detached_,
        ack_barriers_,
        consumer_failover_,
        leaders_};

    Administration administration_{
        core_, sessions_, dispatcher_, shards_, definitions_, changes_, closing_};
    QueueOperations operations_{
        core_,
        paging_,
        dead_letters_,
        queue_limits_,
        dispatcher_,
        definitions_,
        administration_,
        stream_reader_,
        streams_,
        enqueuer_};
    QueueReset reset_{
        core_, sessions_, paging_, dispatcher_, settlement_, streams_, administration_};
    EventExchange event_exchange_{core_, dead_letters_};
    StatsSampler sampler_;
    /// The sessions are destroyed first, because their channels count in the other components.
    Sessions sessions_;

    bool snapshot_wanted_ = false;
    /// The next commit has a checkpoint of all Raft groups.
    bool has_checkpoint_ = false;
    /// This commit has the last checkpoint, so the groups need no earlier one.
    storage::Lsn checkpoint_at_;
    ChunkWatch chunk_watch_;
    std::optional<Ticket> stop_ticket_;
    /// This covers the changes that the last catch_up() has found.
    Ticket catch_up_ticket_;
};

}  // namespace lvt::broker
