// CoreState: the inside of the Core. It owns the rooms (README.md), and tells each event to those that it concerns. No room knows it.
//
//   core.cc            turns, timers, the doors to the outside
//   core_dispatch.cc   which room gets a command
//   core_stats.cc, core_listing.cc  what is counted and shown
//   core_recovery.cc   the end of a start, clean stop
#pragma once

#include "broker/core/admin/administration.h"
#include "broker/core/admin/queue_operations.h"
#include "broker/core/admin/stats_sampler.h"
#include "broker/core/commit/recovery.h"
#include "broker/core/context/client_limits.h"
#include "broker/core/context/pacing.h"
#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/core.h"
#include "broker/core/delivery/settlement.h"
#include "broker/core/failover/replication_events.h"
#include "broker/core/methods/basic_methods.h"
#include "broker/core/methods/exchange_methods.h"
#include "broker/core/methods/queue_methods.h"
#include "broker/core/methods/session_methods.h"
#include "broker/core/methods/transactions.h"
#include "broker/core/remote/forwarded_publishes.h"
#include "broker/core/remote/forwarded_sessions.h"
#include "broker/core/remote/remote_answers.h"
#include "broker/core/remote/remote_mover.h"
#include "broker/core/remote/remote_publishes.h"
#include "broker/core/remote/remote_queues.h"

#include <algorithm>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

class CoreState final : private QueueListener,
                        private SessionListener,
                        private PeerListener,
                        private WaiterListener {
public:
    CoreState(CoreOptions options, std::size_t lanes, Random& random, LogSink& log);

    // What the Core's functions of the same names do.

    void set_node(ClusterNode node) {
        core_.node = node;
        core_.topology.set_node(node.id);
    }
    Recovery& recovery() { return recovery_; }
    Result<void> finish_recovery(storage::Lsn last, Time now);
    void apply(LaneIndex lane, CommandBatch& batch, Time now);
    void administer(AdminId id, AdminRequest& request, Time now);
    void on_durable(storage::Lsn lsn, Time now);
    void on_want_snapshot();
    void on_retired(storage::Lsn last) { paging_.on_retired(last); }
    void on_read(LoadedBatch batch) {
        if (!replication_.copies.on_read(batch))
            arrived_from_disk(paging_.on_read(std::move(batch)));
    }
    void on_page(LoadedPage page, Time now) {
        core_.now = now;
        arrived_from_disk(paging_.on_page(std::move(page)));
    }
    void on_pages_settled(std::uint64_t bytes) { paging_.on_pages_settled(bytes); }
    void on_alarm(AlarmState alarm, Time now) {
        core_.now = now;
        held_.on_alarm(alarm);
    }
    AlarmState alarm() const { return held_.own_alarm(); }
    void on_timer(Time now);
    TurnOutput& end_turn(Time now);
    std::optional<Milliseconds> next_deadline() const;
    std::size_t read_bytes_max() const {
        return pacing_.works() ? std::numeric_limits<std::size_t>::max()
                               : settlement_.read_bytes_max();
    }
    bool has_work_left() const {
        return !core_.to_run.empty() || may_go_on() || administration_.is_importing() ||
               operations_.has_work();
    }
    void begin_stop(Time now);
    bool stopped() const {
        return core_.stopping && stop_ticket_ && core_.commits.durable(*stop_ticket_);
    }

    void store_group(GroupRecord record, Time now);
    void on_committed(const std::vector<ClusterEntry>& entries, Time now) {
        core_.now = now;
        changes_.on_committed(entries);
        replication_.on_definitions();
        peers_.go_on_with_held();
        if (replication_.shards.any()) settle_up_to(replication_.shards.agreed());
    }
    void on_group_message(cluster::Message message, Time now);
    Result<void> on_installed(std::uint64_t index, ByteView state, Time now) {
        core_.now = now;
        LVT_TRY(changes_.on_installed(index, state));
        replication_.on_definitions();
        peers_.go_on_with_held();
        return {};
    }
    ClusterState cluster_state() const;
    void on_leading(Time now) {
        core_.now = now;
        changes_.on_leading();
    }
    void note_policy_known(bool by_all) { core_.all_replicate_by_policy = by_all; }
    void on_joined(Time now) {
        core_.now = now;
        changes_.on_joined();
    }
    void on_peer_up(cluster::NodeId id, ByteView name, Time now);
    void on_peer_down(cluster::NodeId id, bool gone, Time now);
    Result<void> on_peer_batch(cluster::NodeId id, ByteView bytes, Time now) {
        note_input(now);
        core_.output.grown_bytes += bytes.size();
        return peers_.on_batch(id, bytes);
    }
    void name_peer(cluster::NodeId id, ByteView name) { peers_.of(id).name = name; }
    bool set_tracing(ByteView vhost, bool on) { return tracer_.set(vhost, on); }
    BrokerReading stats() const;
    ObjectTotals object_totals() const;
    const BrokerStats& counters() const { return core_.stats; }
    CoreStatus status() const;
    std::vector<QueueListing> list_queues(ByteView vhost) const;
    std::unordered_map<std::uint64_t, std::uint64_t> unconfirmed() const {
        auto counts = core_.waiters.unconfirmed();
        replication_.repeated.count_unconfirmed(counts);
        return counts;
    }
    const Topology& topology() const { return core_.topology; }
    const Sessions::ByLane& sessions() const { return sessions_.all(); }
    std::vector<ShardStatus> shard_status() const { return replication_.shards.status(); }

private:
    /// What was put off waits for room in memory too, unless the broker stops.
    bool may_go_on() const {
        return sessions_.has_put_off() && (core_.stopping || !paging_.holds_up());
    }
    void build_commit();
    void arrived_from_disk(Queue* queue);
    void take_samples();
    void write_clean_stop();
    /// Something has come from a lane or another node.
    void note_input(Time now);
    /// It is durable, and agreed on, as far as clients are concerned.
    void settle_up_to(storage::Lsn lsn);

    template <class Command>
    void dispatch(LaneIndex lane, Command& command);
    void perform(ChannelState& channel, Publish& command);
    void perform(ChannelState& channel, Perform& command);
    /// `last`: of many commands in one batch.
    void pace(LaneIndex lane, const LaneCommand& last);
    /// A publish may take long if its route is not known, or leads to many queues. False where it is to be done in this turn.
    bool put_off_if_long(ChannelState& channel, Publish& command);

    // SessionListener
    void perform(LaneIndex lane, LaneCommand& command) override;
    void on_channel_ended(ChannelState& channel) override {
        session_methods_.tear_down(channel, {});
    }
    // PeerListener
    Result<void> take(RemoteNode& peer, PeerItem& item) override;
    void on_batch_taken(RemoteNode& peer) override { forwarded_publishes_.answer(peer); }
    void on_stream_ended(RemoteNode& peer) override;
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

    // The rooms. Some know others that come later here.
    CoreContext core_;
    Recovery recovery_{core_.topology, core_.commits, core_.log};
    Paging paging_{core_};
    Consumers consumers_{core_};
    RemoteMover mover_{core_, peers_, remote_publishes_, dead_letters_, forwarded_publishes_};
    DeadLetters dead_letters_{core_, dispatcher_, mover_};
    Requeue requeue_{core_, consumers_, dead_letters_};
    QueueLimits queue_limits_{core_, paging_, requeue_, dead_letters_};
    Dispatcher dispatcher_{core_, paging_, consumers_, dead_letters_, queue_limits_, *this};
    Settlement settlement_{core_, consumers_, dead_letters_, requeue_};
    Tracer tracer_{core_, peers_, remote_publishes_};
    DirectReplies replies_{core_, sessions_, peers_};
    FlowControl held_{core_, sessions_, peers_, remote_publishes_};
    ClientLimits client_limits_{core_, sessions_, peers_};
    Publishing publishing_{
        core_,
        paging_,
        dispatcher_,
        dead_letters_,
        held_,
        replies_,
        tracer_,
        sessions_,
        remote_publishes_,
        transactions_,
        replication_};
    Transactions transactions_{core_, publishing_, sessions_, replication_, basic_};
    Definitions definitions_{
        core_,
        consumers_,
        queue_limits_,
        dispatcher_,
        sessions_,
        remote_,
        client_limits_,
        changes_};
    ClusterChanges changes_{core_, definitions_, sessions_, peers_};
    Administration administration_{
        core_, definitions_, changes_, dispatcher_, sessions_, replication_};
    QueueOperations operations_{
        core_, paging_, dead_letters_, queue_limits_, dispatcher_, definitions_, administration_};
    ExchangeMethods exchange_methods_{core_, changes_, sessions_};
    QueueMethods queue_methods_{
        core_,
        queue_limits_,
        dispatcher_,
        definitions_,
        changes_,
        replies_,
        sessions_,
        remote_,
        replication_};
    ReplicationEvents replication_{
        core_,
        paging_,
        recovery_.queue_log(),
        held_,
        definitions_,
        transactions_,
        changes_,
        queue_limits_,
        settlement_,
        sessions_,
        peers_,
        guests_,
        basic_,
        mover_,
        remote_,
        answers_,
        remote_publishes_,
        forwarded_publishes_};
    ForwardedPublishes forwarded_publishes_{
        core_, dispatcher_, dead_letters_, replication_.shards, pacing_};
    SessionMethods session_methods_{
        core_,
        sessions_,
        replication_.awaited,
        basic_,
        remote_,
        consumers_,
        requeue_,
        replies_,
        client_limits_,
        transactions_,
        changes_};
    BasicMethods basic_{
        core_,
        sessions_,
        remote_,
        paging_,
        consumers_,
        requeue_,
        queue_limits_,
        dispatcher_,
        settlement_,
        tracer_,
        replies_,
        transactions_,
        changes_,
        queue_methods_};
    ForwardedSessions guests_{core_, sessions_, replies_};
    RemoteQueues remote_{core_, sessions_, peers_, consumers_, replication_};
    RemoteAnswers answers_{core_, sessions_, peers_, remote_publishes_, replication_};
    RemotePublishes remote_publishes_{
        core_,
        sessions_,
        peers_,
        mover_,
        dead_letters_,
        dispatcher_,
        held_,
        publishing_,
        transactions_,
        replication_,
        *this};
    Pacing pacing_{core_, sessions_};
    StatsSampler sampler_;
    /// Behind the rooms: channels count in them.
    Sessions sessions_;
    Peers peers_{core_, *this};

    bool snapshot_wanted_ = false;
    std::optional<Ticket> stop_ticket_;
};

}  // namespace lvt::broker
