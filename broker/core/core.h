// Core: the one writer. All exchanges, queues, consumers and unacked lists belong to it.
//
// A deterministic state machine: commands with the time stamped in -> state and effects. It knows no socket, no file and no
// thread; every method is called from one thread. A turn is one or more of apply() and the on_...() calls, then
// end_turn(), whose output the driver carries out and clears.
#pragma once

#include "broker/core/admin/stats_reading.h"
#include "broker/core/api/cluster_entry.h"
#include "broker/core/api/core_options.h"
#include "broker/core/api/deprecated_uses.h"
#include "broker/core/api/listing.h"
#include "broker/core/api/shard_status.h"
#include "broker/core/api/storage_findings.h"
#include "broker/core/api/turn.h"
#include "cluster/raft/log_store.h"
#include "cluster/raft/message.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/random.h"
#include "protocol/base/result.h"

#include <memory>
#include <optional>
#include <unordered_map>

namespace lvt::broker {

class CoreObserver;
class CoreState;
class MemoryShare;
class Topology;
struct AccessAnswer;
struct BrokerStats;
struct LoadedBatch;
struct LoadedPage;
struct PendingWork;

class Core {
public:
    /// `random` and `log` must outlive it.
    Core(CoreOptions options, std::size_t lanes, Random& random, LogSink& log);
    ~Core();
    Core(const Core&) = delete;
    Core& operator=(const Core&) = delete;

    /// Before recovery, where the broker belongs to a cluster.
    void set_node(ClusterNode node);

    /// For DurableStore::recover(), before anything else, where CoreOptions::durable. Commits up to `copied` are those of another node: nothing
    /// of its cluster is taken from them.
    storage::RecoveryVisitor& recovery(storage::Lsn copied = {});
    /// `last` as recover() answered. Makes the default virtual host and user on a blank start. Also needed without a store.
    Result<void> finish_recovery(storage::Lsn last, Time now);

    /// Consumes the commands; the batch is empty afterwards.
    void apply(LaneIndex lane, CommandBatch& batch, Time now);

    /// Answered once, in TurnOutput::answers: when what it changed is durable. The request is consumed.
    void administer(AdminId id, AdminRequest& request, Time now);

    /// Takes the Authenticator's result for an entry of TurnOutput::logins.
    void on_login(LaneIndex lane, SessionId session, LoginResult result, Time now);
    /// Takes the decider's answer to an entry of TurnOutput::access_checks.
    void on_access(const AccessCheck& check, AccessAnswer answer, Time now);
    /// Returns null if the user does not exist.
    const Bytes* find_password_hash(ByteView user) const;

    void on_durable(storage::Lsn lsn, Time now);
    void on_read(LoadedBatch batch, Time now);
    void on_page(LoadedPage page, Time now);
    void on_pages_settled(std::uint64_t bytes, Time now);
    void on_want_snapshot(storage::Lsn last, Time now);
    void on_retired(storage::Lsn last, Time now);
    void on_alarm(AlarmState alarm, Time now);
    /// Frees what memory it can during a memory alarm. If the alarm `persists`, it also rolls back
    /// a transaction that keeps the process `excess_bytes` above the watermark.
    void relieve_memory(std::uint64_t excess_bytes, bool persists, Time now);
    /// Suspends x-expires while an operator keeps all clients out.
    void set_refuses_clients(bool refuses, Time now);
    /// Frees the memory that a few waiting messages pin, if that is much. It is cheap otherwise.
    void free_sparse_chunks();
    /// Replaces CoreOptions::pinned_bytes_max.
    void set_pinned_bytes_max(std::uint64_t bytes);
    /// Takes DurableStore::check_space(), between two turns. Once it has been called, it must be
    /// called regularly. Returns true if on_disk_credit() must follow.
    bool renew_disk_credit(std::uint64_t unreserved_bytes);
    /// Reports the credit to the other nodes, and resumes the publishers that wait for it.
    void on_disk_credit(Time now);
    /// Charges `bytes` like a definition until `share` ends, if `spare_bytes` more would fit too.
    /// Otherwise it returns false. The share must not outlive the core.
    bool reserve_memory(MemoryShare& share, std::uint64_t bytes, std::uint64_t spare_bytes);
    AlarmState alarm() const;
    const StorageFindings& findings() const;

    /// Returns the clock that measures TTLs and delays (MessageClock).
    Milliseconds message_time(Time now) const;
    /// Suspends the queues that depend on that clock until set_message_time() is called.
    void hold_message_clock();
    void set_message_time(Milliseconds time, Time now);

    /// Returns the clock that measures x-expires, ack timeouts and dead-letter retries.
    Milliseconds elapsed(Time now) const;

    // The test kit uses the following functions (core_observation.cc).

    /// Also makes all times of messages and queues follow Time::wall, which the kit controls.
    /// Requires that recovery has not begun.
    void set_observer(CoreObserver& observer);
    /// Makes every queue check its deadlines and arm its timer anew, and starts a commit of all
    /// changes. The turn must end with the same `now`.
    void catch_up(Time now);
    PendingWork pending_work() const;

    // Topology that the nodes of a cluster share (core_cluster.cc). TurnOutput::proposals goes to the metadata group.

    /// The group's log as recovered; nothing where the store knows of none. Once.
    std::optional<cluster::LogStore> take_group_log();
    /// Into the next commit; TurnOutput::group_stored tells when it is durable. Tickets ascend.
    void store_group(GroupRecord record, Time now);

    /// What the group has agreed on, in its order; what is in the state already is passed over.
    void on_committed(const std::vector<ClusterEntry>& entries, Time now);
    /// The group's state up to `index` as another node gave it, in place of what is here, unless that is as new. corrupt.
    Result<void> on_installed(std::uint64_t index, ByteView state, Time now);
    /// As cluster_state() of another node gets it.
    ClusterState cluster_state() const;
    /// This node leads the group: it founds the cluster's state where nobody has.
    void on_leading(Time now);
    /// Takes the members that count for a majority.
    void note_voters(std::vector<cluster::NodeId> voters);
    /// Keeps the recovered replicas from running their queues until on_joined(), and lets them stand
    /// for election late. They may refer to definitions that a restored cluster has lost.
    void hold_shards();
    /// Its state is as new as the cluster's, for the first time: what its last process left behind is cleared away.
    void on_joined(Time now);

    /// Of a shard's group at another node.
    void on_group_message(cluster::Message message, Time now);

    // Queues that live at other nodes (Peers). TurnOutput::peers goes out on the streams.

    /// A stream to the node begins: nothing of an earlier one comes any more. `name`: "rabbit@h".
    void on_peer_up(cluster::NodeId peer, ByteView name, Time now);
    /// It has ended, and what was on its way may be lost. `gone`: the other process is, and not only out of reach.
    void on_peer_down(cluster::NodeId peer, bool gone, Time now);
    /// What came on it, one batch. Where it makes no sense, the stream has ended here and must be closed.
    Result<void> on_peer_batch(cluster::NodeId peer, ByteView batch, Time now);
    /// For error texts, before the first stream to it.
    void name_peer(cluster::NodeId peer, ByteView name);
    /// Sends bytes that appear in the other node's TurnOutput::relayed, in order, and not before
    /// that node knows the definitions that this one knows now.
    void relay(cluster::NodeId peer, Bytes bytes);

    /// When next_deadline() has come; calls that are early do no harm.
    void on_timer(Time now);

    TurnOutput& end_turn(Time now);

    /// The last turn had no room for all that is to do: on_timer() is to come as soon as others have had their turn.
    bool has_work_left() const;
    /// Monotonic; nothing where no timer is armed. 0 where has_work_left().
    std::optional<Milliseconds> next_deadline() const;
    /// The most that a lane is to read from a socket at once: less while consumers that ack have a backlog before them, so that a
    /// publisher leaves them their share of the turns. As of the last turn.
    std::size_t read_bytes_max() const;

    /// Ends all sessions with 320 CONNECTION_FORCED and writes what a clean stop leaves. Go on feeding commands and durable events
    /// until stopped().
    void begin_stop(Time now);
    bool stopped() const;

    /// Turns the firehose of a virtual host on or off (trace_on, trace_off). False where there is none of that name.
    bool set_tracing(ByteView vhost, bool on);

    CoreStatus status() const;
    /// Returns the sum of the memory that the core's budgets count: messages, definitions, clients,
    /// commits and the shards' logs. A message that two of them hold counts twice.
    std::uint64_t memory_bytes() const;
    /// The pools of lanes and of reads from disk must count in this gauge. Any thread may call it.
    const MessageGauge& message_gauge() const;
    struct IncomingBytes {
        /// These publishes wait in their channels.
        std::uint64_t deferred = 0;
        std::uint64_t unsynced = 0;
    };
    IncomingBytes incoming_bytes() const;
    /// message_stats, queue totals and churn of the whole broker. O(virtual hosts).
    BrokerReading stats() const;
    ObjectTotals object_totals() const;
    /// What only metrics show. Until the core is gone.
    const BrokerStats& counters() const;
    /// The result is valid until the next turn.
    const DeprecatedUses& deprecated_uses() const;
    const RabbitMqFeatures& features() const;
    const std::set<Bytes>& loopback_users() const;
    /// An empty result where there is no such virtual host.
    std::vector<QueueListing> list_queues(ByteView vhost) const;
    /// By lane and slot; null where none is. Until the next turn.
    const std::vector<std::vector<std::unique_ptr<SessionState>>>& sessions() const;
    /// How many publishes of each channel wait for their confirm, by ChannelState::incarnation.
    std::unordered_map<std::uint64_t, std::uint64_t> unconfirmed() const;
    /// Of the shards that this node keeps.
    std::vector<ShardStatus> shard_status() const;
    std::vector<Bytes> list_vhosts() const;
    std::vector<UserListing> list_users() const;
    /// All definitions, for listings of them. Until the next turn.
    const Topology& topology() const;
    /// Asserts the invariants that cost too much to check in every turn. The simulations call it
    /// between turns.
    void check_invariants() const;

private:
    std::unique_ptr<CoreState> state_;
};

}  // namespace lvt::broker
