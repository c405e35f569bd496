// Core: the one writer. All exchanges, queues, consumers and unacked lists belong to it.
//
// A deterministic state machine: commands with the time stamped in -> state and effects. It knows no socket, no file and no
// thread; every method is called from one thread. A turn is one or more of apply() and the on_...() calls, then
// end_turn(), whose output the driver carries out and clears.
//
// CoreState is the only implementation. The interface keeps the components' headers from its users.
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
class MemoryShare;
class Topology;
struct AccessAnswer;
struct BrokerStats;
struct LoadedBatch;
struct LoadedPage;
struct PendingWork;

class Core {
public:
    /// `random` and `log` must outlive the core.
    static std::unique_ptr<Core> create(
        CoreOptions options, std::size_t lanes, Random& random, LogSink& log);
    virtual ~Core() = default;
    Core(const Core&) = delete;
    Core& operator=(const Core&) = delete;

    /// Before recovery, where the broker belongs to a cluster.
    virtual void set_node(ClusterNode node) = 0;

    /// For DurableStore::recover(), before anything else, where CoreOptions::durable. Commits up to `copied` are those of another node: nothing
    /// of its cluster is taken from them.
    virtual storage::RecoveryVisitor& recovery(storage::Lsn copied = {}) = 0;
    /// `last` as recover() answered. Makes the default virtual host and user on a blank start. Also needed without a store.
    virtual Result<void> finish_recovery(storage::Lsn last, Time now) = 0;

    /// Consumes the commands; the batch is empty afterwards.
    virtual void apply(LaneIndex lane, CommandBatch& batch, Time now) = 0;

    /// Answered once, in TurnOutput::answers: when what it changed is durable. The request is consumed.
    virtual void administer(AdminId id, AdminRequest& request, Time now) = 0;

    /// Takes the Authenticator's result for an entry of TurnOutput::logins.
    virtual void on_login(LaneIndex lane, SessionId session, LoginResult result, Time now) = 0;
    /// Takes the decider's answer to an entry of TurnOutput::access_checks.
    virtual void on_access(const AccessCheck& check, AccessAnswer answer, Time now) = 0;
    /// Returns null if the user does not exist.
    virtual const Bytes* find_password_hash(ByteView user) const = 0;

    virtual void on_durable(storage::Lsn lsn, Time now) = 0;
    virtual void on_read(LoadedBatch batch, Time now) = 0;
    virtual void on_page(LoadedPage page, Time now) = 0;
    virtual void on_pages_settled(std::uint64_t bytes, Time now) = 0;
    virtual void on_want_snapshot(storage::Lsn last, Time now) = 0;
    virtual void on_retired(storage::Lsn last, Time now) = 0;
    virtual void on_alarm(AlarmState alarm, Time now) = 0;
    /// Frees what memory it can during a memory alarm. If the alarm `persists`, it also rolls back
    /// a transaction that keeps the process `excess_bytes` above the watermark.
    virtual void relieve_memory(std::uint64_t excess_bytes, bool persists, Time now) = 0;
    /// Suspends x-expires while an operator keeps all clients out.
    virtual void set_refuses_clients(bool refuses, Time now) = 0;
    /// Frees the memory that a few waiting messages pin, if that is much. It is cheap otherwise.
    virtual void free_sparse_chunks() = 0;
    /// Replaces CoreOptions::pinned_bytes_max.
    virtual void set_pinned_bytes_max(std::uint64_t bytes) = 0;
    /// Takes DurableStore::check_space(), between two turns. Once it has been called, it must be
    /// called regularly. Returns true if on_disk_credit() must follow.
    virtual bool renew_disk_credit(std::uint64_t unreserved_bytes) = 0;
    /// Reports the credit to the other nodes, and resumes the publishers that wait for it.
    virtual void on_disk_credit(Time now) = 0;
    /// Returns the disk space that this node's replicas need for the entries of their logs, which
    /// they cannot refuse. A measurement must count it as reserved.
    virtual std::uint64_t replica_disk_bytes() const = 0;
    /// Charges `bytes` like a definition until `share` ends, if `spare_bytes` more would fit too.
    /// Otherwise it returns false. The share must not outlive the core.
    virtual bool reserve_memory(
        MemoryShare& share, std::uint64_t bytes, std::uint64_t spare_bytes) = 0;
    virtual AlarmState alarm() const = 0;
    virtual const StorageFindings& findings() const = 0;

    /// Returns the clock that measures TTLs and delays (MessageClock).
    virtual Milliseconds message_time(Time now) const = 0;
    /// Suspends the queues that depend on that clock until set_message_time() is called.
    virtual void hold_message_clock() = 0;
    virtual void set_message_time(Milliseconds time, Time now) = 0;

    /// Returns the clock that measures x-expires, ack timeouts and dead-letter retries.
    virtual Milliseconds elapsed(Time now) const = 0;

    // The test kit uses the following functions (core_observation.cc).

    /// Also makes all times of messages and queues follow Time::wall, which the kit controls.
    /// Requires that recovery has not begun.
    virtual void set_observer(CoreObserver& observer) = 0;
    /// Makes every queue check its deadlines and arm its timer anew, and starts a commit of all
    /// changes. The turn must end with the same `now`.
    virtual void catch_up(Time now) = 0;
    virtual PendingWork pending_work() const = 0;

    // Topology that the nodes of a cluster share. TurnOutput::proposals goes to the metadata group.

    /// The group's log as recovered; nothing where the store knows of none. Once.
    virtual std::optional<cluster::LogStore> take_group_log() = 0;
    /// Into the next commit; TurnOutput::group_stored tells when it is durable. Tickets ascend.
    virtual void store_group(GroupRecord record, Time now) = 0;

    /// What the group has agreed on, in its order; what is in the state already is passed over.
    virtual void on_committed(const std::vector<ClusterEntry>& entries, Time now) = 0;
    /// The group's state up to `index` as another node gave it, in place of what is here, unless that is as new. corrupt.
    virtual Result<void> on_installed(std::uint64_t index, ByteView state, Time now) = 0;
    /// As cluster_state() of another node gets it.
    virtual ClusterState cluster_state() const = 0;
    /// This node leads the group: it founds the cluster's state where nobody has.
    virtual void on_leading(Time now) = 0;
    /// Keeps the recovered replicas from running their queues until on_joined(), and lets them stand
    /// for election late. They may refer to definitions that a restored cluster has lost.
    virtual void hold_shards() = 0;
    /// The node has the cluster's definitions for the first time, and asks to enter service.
    virtual void on_joined(Time now) = 0;
    /// The node may serve clients until this monotonic time. Before the first call it has no limit.
    /// Returns false if the node is expelled and still has its clients, so that it takes no lease.
    virtual bool on_lease(Milliseconds until, Time now) = 0;
    /// Every node has applied the definitions up to this index, or has no lease.
    virtual void on_settled(std::uint64_t index, Time now) = 0;
    /// Proposes to expel this process and the earlier ones of its node, if they have left anything.
    virtual void expel(ClusterNode lost, Time now) = 0;
    /// Returns true if the definitions list this process as in service, and it has a lease.
    virtual bool is_serving(Time now) const = 0;
    /// Returns true if a client waits for something that ends with the other node's service.
    virtual bool awaits(cluster::NodeId peer) const = 0;

    /// Of a shard's group at another node.
    virtual void on_group_message(cluster::Message message, Time now) = 0;

    // Queues that live at other nodes (Peers). TurnOutput::peers goes out on the streams.

    /// A stream to the node begins: nothing of an earlier one comes any more. `name`: "rabbit@h".
    virtual void on_peer_up(cluster::NodeId peer, ByteView name, Time now) = 0;
    /// It has ended, and what was on its way may be lost. `gone`: the other process is, and not only out of reach.
    virtual void on_peer_down(cluster::NodeId peer, bool gone, Time now) = 0;
    /// What came on it, one batch. Where it makes no sense, the stream has ended here and must be closed.
    virtual Result<void> on_peer_batch(cluster::NodeId peer, ByteView batch, Time now) = 0;
    /// For error texts, before the first stream to it.
    virtual void name_peer(cluster::NodeId peer, ByteView name) = 0;
    /// Sends bytes that appear in the other node's TurnOutput::relayed, in order, and not before
    /// that node knows the definitions that this one knows now.
    virtual void relay(cluster::NodeId peer, Bytes bytes) = 0;
    /// Names the nodes whose reply to relayed bytes a client waits for. See awaits().
    virtual void await_relayed(std::vector<cluster::NodeId> peers) = 0;

    /// When next_deadline() has come; calls that are early do no harm.
    virtual void on_timer(Time now) = 0;

    virtual TurnOutput& end_turn(Time now) = 0;

    /// The last turn had no room for all that is to do: on_timer() is to come as soon as others have had their turn.
    virtual bool has_work_left() const = 0;
    /// Monotonic; nothing where no timer is armed. 0 where has_work_left().
    virtual std::optional<Milliseconds> next_deadline() const = 0;
    /// The most that a lane is to read from a socket at once: less while consumers that ack have a backlog before them, so that a
    /// publisher leaves them their share of the turns. As of the last turn.
    virtual std::size_t read_bytes_max() const = 0;

    /// Ends all sessions with 320 CONNECTION_FORCED and writes what a clean stop leaves. Go on feeding commands and durable events
    /// until stopped().
    virtual void begin_stop(Time now) = 0;
    virtual bool stopped() const = 0;

    /// Turns the firehose of a virtual host on or off (trace_on, trace_off). False where there is none of that name.
    virtual bool set_tracing(ByteView vhost, bool on) = 0;

    virtual CoreStatus status() const = 0;
    /// Returns the sum of the memory that the core's budgets count: messages, definitions, clients,
    /// commits and the shards' logs. A message that two of them hold counts twice.
    virtual std::uint64_t memory_bytes() const = 0;
    /// The pools of lanes and of reads from disk must count in this gauge. Any thread may call it.
    virtual const MessageGauge& message_gauge() const = 0;
    struct IncomingBytes {
        /// These publishes wait in their channels.
        std::uint64_t deferred = 0;
        std::uint64_t unsynced = 0;
    };
    virtual IncomingBytes incoming_bytes() const = 0;
    /// message_stats, queue totals and churn of the whole broker. O(virtual hosts).
    virtual BrokerReading stats() const = 0;
    virtual ObjectTotals object_totals() const = 0;
    /// What only metrics show. Until the core is gone.
    virtual const BrokerStats& counters() const = 0;
    /// The result is valid until the next turn.
    virtual const DeprecatedUses& deprecated_uses() const = 0;
    virtual const RabbitMqFeatures& features() const = 0;
    virtual const std::set<Bytes>& loopback_users() const = 0;
    /// An empty result where there is no such virtual host.
    virtual std::vector<QueueListing> list_queues(ByteView vhost) const = 0;
    /// By lane and slot; null where none is. Until the next turn.
    virtual const std::vector<std::vector<std::unique_ptr<SessionState>>>& sessions() const = 0;
    /// How many publishes of each channel wait for their confirm, by ChannelState::incarnation.
    virtual std::unordered_map<std::uint64_t, std::uint64_t> unconfirmed() const = 0;
    /// Of the shards that this node keeps.
    virtual std::vector<ShardStatus> shard_status() const = 0;
    virtual std::vector<Bytes> list_vhosts() const = 0;
    virtual std::vector<UserListing> list_users() const = 0;
    /// All definitions, for listings of them. Until the next turn.
    virtual const Topology& topology() const = 0;
    /// Asserts the invariants that cost too much to check in every turn. The simulations call it
    /// between turns.
    virtual void check_invariants() const = 0;

protected:
    Core() = default;
};

}  // namespace lvt::broker
