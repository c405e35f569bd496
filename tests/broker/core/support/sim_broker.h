// SimBroker: a whole broker in memory - connections, core, store - without sockets, threads or files. A seeded scheduler picks
// which mailbox delivers next, so a run is replayed by its seed.
#pragma once

#include "broker/amqp/connection.h"
#include "broker/auth/authenticator.h"
#include "broker/core/core.h"
#include "broker/core/queue/page_codec.h"
#include "protocol/amqp/command_assembler.h"
#include "storage/store/memory_store.h"

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <vector>

namespace lvt::broker {

/// A method that a client received, with its content if it has one.
struct Received {
    std::uint16_t channel = 0;
    amqp::Method method;
    Bytes properties;
    Bytes body;
};

struct SimOptions {
    std::uint64_t seed = 1;
    /// 0: one lane, inline with the core, everything in order. Else: so many lanes, mailboxes delivered in the seed's order.
    std::size_t lanes = 0;
    CoreOptions core;
    bool durable = true;
    /// storage::MemoryStore's.
    std::uint64_t journal_bytes_max = 0;
    /// See Core::recovery().
    storage::Lsn copied;
    /// Not 0: a node of a cluster, whose group is the test's.
    cluster::NodeId node;
    /// Told of each commit that the core makes...
    std::function<void(storage::Lsn lsn, ByteView record)> on_append;
    /// ... of each snapshot that its store gets...
    std::function<void(const storage::StateSnapshot& snapshot)> on_snapshot;
    /// ... and of what a start found, before anything happens.
    std::function<void(const Core& core, storage::Lsn last)> on_recovered;
    /// It is asked about the logins that the backend `internal` refuses.
    std::shared_ptr<LoginBackend> login_backend;
};

class SimBroker;

/// A client that speaks raw methods; connected and logged in.
class SimClient {
public:
    /// `owner`: it comes through the control socket.
    SimClient(
        SimBroker& broker, std::size_t lane, std::uint32_t slot, std::uint32_t epoch,
        bool owner = false);

    /// Ends the handshake after SimBroker::begin_login().
    void open_vhost(ByteView vhost);
    void send(std::uint16_t channel, const amqp::Method& method);
    /// Runs the broker, and then sends a command that AMQP has no method for.
    void submit(LaneCommand command);
    SessionId id() const { return id_; }
    void send_bytes(ByteView bytes) { to_broker_ += bytes; }
    void publish(
        std::uint16_t channel, ByteView exchange, ByteView key, ByteView body,
        bool persistent = true, bool mandatory = false);
    void publish_with(
        std::uint16_t channel, ByteView exchange, ByteView key, ByteView properties, ByteView body);
    void ack(std::uint16_t channel, std::uint64_t tag, bool multiple = false);
    void nack(std::uint16_t channel, std::uint64_t tag, bool multiple, bool requeue);
    /// Opens channel `channel` and takes the answer.
    void open_channel(std::uint16_t channel);
    /// Declares, durable unless said, and takes the answer.
    void declare_queue(std::uint16_t channel, ByteView name, bool durable = true);
    void consume(std::uint16_t channel, ByteView queue, bool no_ack = false, ByteView tag = "ctag");
    /// basic.get; nothing where the queue is empty.
    std::optional<Received> get(std::uint16_t channel, ByteView queue, bool no_ack = true);

    /// Sends, runs the broker, takes the answer, which must be an M.
    template <class M>
    M call(std::uint16_t channel, const amqp::Method& method) {
        send(channel, method);
        return expect<M>();
    }
    /// Runs the broker and takes the next thing received, which must be an M.
    template <class M>
    M expect() {
        return std::get<M>(next(M::kName).method);
    }
    Received next(const char* expected = "anything");
    /// All that has come, after running the broker.
    std::vector<Received> take_all();
    /// All that has come so far.
    std::vector<Received> poll();
    /// The bodies of all deliveries that have come.
    std::vector<Bytes> take_bodies();
    /// The socket is cut.
    void drop();
    bool closed_by_broker() const { return closed_; }

private:
    friend class SimBroker;
    void on_bytes(ByteView bytes);
    void pose_as_mqtt(CommandBatch& commands) const;
    void send_login(ByteView user, ByteView password);

    SimBroker& broker_;
    std::size_t lane_;
    SessionId id_;
    std::unique_ptr<Connection> connection_;
    Bytes to_broker_;
    std::optional<Bytes> mqtt_client_id_;
    bool dropped_ = false;
    bool drop_seen_ = false;
    bool closed_ = false;
    amqp::FrameDecoder decoder_;
    std::map<std::uint16_t, amqp::CommandAssembler> assemblers_;
    std::map<std::uint16_t, Received> partial_;
    std::deque<Received> inbox_;
};

class SimBroker {
public:
    explicit SimBroker(SimOptions options = {}) : SimBroker(std::move(options), {}, {}) {}
    ~SimBroker();

    /// A new connection, open to virtual host "/" as guest.
    SimClient& connect() { return connect("guest", "guest", "/"); }
    /// With protocol errors instead of an opened virtual host, take them with next().
    SimClient& connect(ByteView user, ByteView password, ByteView vhost);
    /// Returns a new connection that has sent connection.start-ok, without running the broker.
    SimClient& begin_login(ByteView user, ByteView password);
    /// To "/", through the control socket.
    SimClient& connect_owner();
    /// Returns a connection with channel 1 that speaks AMQP, but that the core takes for MQTT.
    SimClient& connect_as_mqtt(ByteView client_id = "device");
    /// Until nobody has anything to do. The store syncs by itself unless told otherwise.
    void run();
    /// At most so many things happen.
    void run(int steps) {
        while (steps-- > 0 && step()) {
        }
    }
    /// Time passes; timers fire.
    void advance(Milliseconds by);
    /// kill -9: only what the store has synced (and `kept` commits more) is there in the broker that starts again.
    void crash(std::size_t kept = 0);
    /// What would start after kill -9, beside this one: at the same time of day, from a copy of the disk.
    std::unique_ptr<SimBroker> twin(SimOptions options, std::size_t kept = 0) const;
    /// SIGTERM, and a new start.
    void restart();
    /// Asks, runs, answers.
    AdminReply administer(AdminRequest request);
    /// The same without waiting for the answer.
    void begin(AdminRequest request);
    /// Returns the answers that have come since the last begin().
    const std::vector<AdminAnswer>& answers() const { return answers_; }
    /// False: commits wait until sync().
    void set_auto_sync(bool on) { auto_sync_ = on; }
    void sync() { store_.sync(); }
    /// Reports a measurement of the disk, which holds until the next one or a restart.
    void leave_unreserved(std::uint64_t bytes) {
        core_->renew_disk_credit(bytes);
        core_->on_disk_credit(clock_.now());
        end_turn();
    }

    Core& core() { return *core_; }
    /// Ends a turn of whatever the test has called itself.
    void end_turn() { end_core_turn(); }
    /// How often it has started, as a node of a cluster.
    std::uint64_t starts() const { return starts_; }
    /// What the core has proposed since the last call.
    std::vector<ProposalRequest> take_proposals() { return std::exchange(proposals_, {}); }
    /// All of the group's records up to this ticket are durable.
    std::uint64_t group_stored() const { return group_stored_; }
    /// All of the group, where the journal wants to forget; a group that has nothing, unless the test has one.
    std::function<GroupRecord()> checkpoint;
    /// Sees each turn's output before it is carried out.
    std::function<void(const TurnOutput&)> on_turn;
    /// Sees each commit that goes to the store.
    std::function<void(storage::Lsn, ByteView)> on_commit;
    /// A test may drive one more lane, which has no sockets. A start resets the next two members.
    LaneIndex inner_lane() const { return static_cast<LaneIndex>(lanes_.size()); }
    /// Gets each turn's output within the turn, and must not call the core.
    std::function<void(TurnOutput&)> on_inner_turn;
    /// Each of these is a turn of the core.
    std::deque<std::function<void()>> inner_work;
    storage::MemoryStore& store() { return store_; }
    ManualClock& clock() { return clock_; }
    QueueListing queue(ByteView name);

private:
    friend class SimClient;
    friend class SimCluster;
    SimBroker(
        SimOptions options, const ManualClock& clock, std::optional<storage::MemoryStore> disk);
    struct Lane {
        explicit Lane(MessageGauge gauge) : pool(std::move(gauge)) {}

        MessagePool pool;
        CommandBatch commands;
        /// Batches on their way to the core, and to the lane.
        std::deque<CommandBatch> to_core;
        std::deque<EffectBatch> to_lane;
    };

    void start();
    void run_timers();
    void run_inner_work();
    /// One thing happens; false if there is nothing.
    bool step();
    void feed(SimClient& client, std::size_t bytes);
    void end_lane_turn(Lane& lane, SimClient& client);
    void deliver(std::size_t lane, EffectBatch& batch);
    void end_core_turn();
    void check_login(LoginCheck check);
    std::size_t pick(std::size_t below) {
        return static_cast<std::size_t>(random_engine_() % below);
    }

    SimOptions options_;
    ManualClock clock_;
    SeededRandom random_;
    std::mt19937_64 random_engine_;
    NullLogSink log_;
    SessionOptions session_options_;
    storage::MemoryStore store_;
    std::optional<MessagePool> pages_pool_;
    std::vector<std::unique_ptr<Lane>> lanes_;
    std::unique_ptr<Core> core_;
    std::optional<Authenticator> authenticator_;
    std::vector<std::unique_ptr<SimClient>> clients_;
    std::vector<std::unique_ptr<SimClient>> dead_clients_;
    std::uint32_t last_epoch_ = 0;
    std::vector<AdminAnswer> answers_;
    std::vector<ProposalRequest> proposals_;
    std::vector<cluster::NodeId> expelled_;
    std::uint64_t starts_ = 0;
    std::uint64_t group_stored_ = 0;
    bool checkpoint_wanted_ = false;
    bool auto_sync_ = true;
    /// For the other nodes.
    std::vector<PeerBatch> peer_batches_;
    std::vector<GroupMessage> group_messages_;
    /// What goes on beside it: false if nothing.
    std::function<bool()> others_;
};

}  // namespace lvt::broker
