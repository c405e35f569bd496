// Application: one broker from its configuration to its threads and sockets. Builds everything in order and stops it in
// the reverse one; both `leveret serve` and leveret::Broker are this.
#pragma once

#include "broker/app/node/resource_watch.h"
#include "broker/app/node/startup_definitions.h"
#include "broker/auth/password_rule.h"
#include "broker/config/budgets.h"
#include "broker/config/config.h"
#include "broker/management/views/recent_log.h"
#include "broker/net/accept/handshake_thread.h"
#include "broker/net/accept/listener.h"
#include "broker/net/amqp/core_thread.h"
#include "broker/net/amqp/lane.h"
#include "broker/session/body_budget.h"
#include "protocol/base/random.h"
#include "storage/durable_store.h"

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace lvt::cluster {
struct Answer;
struct Question;
}  // namespace lvt::cluster

namespace lvt::sqs {
class LeaseObserver;
}  // namespace lvt::sqs

namespace lvt::testkit {
class Kit;
class NodeProbe;
}  // namespace lvt::testkit

namespace lvt::broker {

class BrokerControl;
class ClusterClock;
class ClusterServer;
struct ClusterHooks;
struct ClusterStatus;
class LinkSupervisor;
class ManagementServer;
class MemberReplacement;
struct Members;
class PrometheusServer;
class ReplicaGuard;
class FailureResponse;
class ShardFounding;
class SqsServer;
class StorageWatch;
struct NodeFacts;
struct NodeMemory;
struct PeerFacts;
struct ToldFacts;

struct ApplicationOptions {
    Config config;
    /// Must outlive the application.
    RecentLog* log = nullptr;
    /// Once, on one of its threads, when it has failed for good. It must not call stop().
    FatalHandler on_fatal;
    /// Serves `leveret ctl` in the data directory.
    bool control_socket = false;
    /// Clients can connect: a node of a cluster has become a member. Once, on one of its threads or within start().
    std::function<void()> on_ready;
    /// `leveret ctl stop` was asked for. On one of its threads; it must not call stop().
    std::function<void()> on_stop_requested;
    /// The data was given up (`leveret ctl reset`): stop(), and start anew with `app_stopped`. On one of its threads.
    std::function<void()> on_restart_requested;
    /// The member's data is damaged. The owner must stop() and start anew, which sets the data
    /// aside. It is called on any thread. Without it, the application fails.
    std::function<void()> on_rejoin_requested;
    /// What `leveret ctl` does to the log; null: the log is somebody else's business.
    std::function<void(std::optional<LogLevel>)> set_log_level;
    std::function<void()> rotate_logs;
    /// Nobody is served, and no cluster sought, until `leveret ctl start_app`.
    bool app_stopped = false;
    /// With `serve --isolated` on a backup, the backup's links wait for an operator.
    bool isolated = false;
    /// A test broker's node keeps its durable data here. It must outlive the application.
    NodeMemory* memory = nullptr;
    /// The node has this index in a test kit, which must outlive the application. No setting leads
    /// here.
    testkit::Kit* kit = nullptr;
    unsigned kit_node = 0;
};

class Application {
public:
    /// Returns before clients can connect; ApplicationOptions::on_ready tells when they can.
    /// ErrorKind::invalid is the configuration's fault (the text names the key).
    [[nodiscard]] static Result<std::unique_ptr<Application>> start(ApplicationOptions options);
    /// As stop().
    ~Application();
    Application(const Application&) = delete;
    Application& operator=(const Application&) = delete;

    /// Ends all connections, leaves the store cleanly, ends the threads. Blocks; a second call does nothing.
    void stop();
    /// Works like stop(), but as if the process were killed: clients and peers get no notice, and
    /// what the core has not given to the store is lost.
    void crash();
    /// Cuts or restores the links to other nodes. Any thread may call it.
    void set_isolated(bool isolated);
    /// Serves the HTTP API on a socket whose client needs no login. Any thread may call it.
    void adopt_http_owner(OwnedFd socket);
    CoreThread& core_thread() { return *core_thread_; }

    const Config& config() const { return options_.config; }
    /// Those without TLS first, in the order of the configuration, with their real ports.
    const std::vector<std::shared_ptr<Listener>>& listeners() const { return listeners_; }
    /// Returns the listeners of the metrics, the one without TLS first.
    std::vector<std::shared_ptr<Listener>> prometheus_listeners() const;
    /// Where clients of SQS connect: "sqs://127.0.0.1:9324".
    std::vector<std::string> sqs_listeners() const;
    /// Where peers connect: "127.0.0.1:25672"; empty: nowhere.
    std::string cluster_listener() const;
    /// Where the HTTP API listens: "http://127.0.0.1:15672".
    std::vector<std::string> http_listeners() const;
    /// True once something has ended it for good.
    bool failed() const;

private:
    explicit Application(ApplicationOptions options);

    Result<void> build();
    Result<void> open_store();
    Result<void> make_entrance();
    std::vector<TlsCertificate> certificates() const;
    Result<void> bind_listeners();
    Result<void> open_cluster();
    Result<void> bind(const std::vector<ListenAddress>& addresses, bool tls);
    Result<void> open_control();
    void make_lanes();
    void run();
    // The core's thread. RabbitMQ's stop_app and start_app: the process and the control socket stay.
    /// Listeners are closed, connections end with 320; `done` when all are gone.
    void stop_app(std::function<void()> done);
    /// io where an address cannot be bound again; nothing listens then.
    Result<void> start_app();
    /// Those that it holds are no obstacle to becoming a member.
    Result<void> check_definitions() const;
    /// What the core has for its cluster goes there.
    void connect_core();
    void start_cluster();
    void begin_run(std::vector<ClusterNode> alive);
    void add_queue_link_hooks(ClusterHooks& hooks);
    /// What the other members are told of this node.
    void broadcast_facts(bool at_once);
    // application_storage.cc; all but start_store() and rejoin() run on the core's thread.
    Result<void> start_store(storage::Lsn recovered);
    /// Ends this member, so that the next start sets its data aside.
    void rejoin(const std::string& reason);
    void check_storage();
    /// Runs a member's periodic checks of its disk, its data and its clock.
    void check_member();
    /// Returns true if the member is about to be replaced.
    bool check_member_data();
    void hand_over_shards(const std::vector<PeerFacts>& peers);
    void check_message_clock();
    void add_storage_facts(ToldFacts& facts) const;
    void add_storage_problems(NodeFacts& facts) const;
    void accept_lost_messages();
    // application_links.cc
    void make_link_supervisor();
    // application_kit.cc
    /// Returns the clock of the core, whose wall time the kit controls.
    const Clock& message_clock() const;
    Result<void> make_probe();
    sqs::LeaseObserver* lease_observer() const;
    void report_errors_to_kit(SessionOptions& session) const;
    /// These two precede the start of the core's thread, and follow the end of its loop.
    void attach_to_kit();
    void detach_from_kit();
    // application_members.cc
    Members members();
    /// Any thread: another member's.
    void on_question(cluster::Question question, std::function<void(cluster::Answer)> respond);
    /// From the cluster's thread: a turn, after which clients may be let in.
    void call_core(std::function<void(Core&, Time)> action);
    void forget_others(const std::vector<cluster::NodeId>& members);
    // application_listeners.cc; all but read_definition_files() run on the core's thread.
    /// Parses the files of load_definitions into definition_files_.
    Result<void> read_definition_files();
    /// Imports the files one after the other, then opens the ports.
    void import_definition_files();
    /// Logs the fault of a file that no setting names, and returns any other as an error.
    Result<void> judge_import_fault(Error fault);
    Result<void> suspend_listeners(bool suspended);
    /// Binds the AMQP ports again and accepts clients. If one fails, all stay closed.
    Result<void> reopen_listeners();
    /// Opens a node without a cluster.
    void open_alone();
    /// Continues the start once the node is a member and the cluster has its first definitions.
    void open_if_ready();
    /// Accepts clients for the first time and reports that the broker is ready.
    void open_to_clients();
    void send_batches(std::vector<PeerBatch>& batches);
    void accept_connections();
    void take_connection(const Listener& listener, int fd);
    /// A client of the control socket that speaks AMQP.
    void take_owner(OwnedFd socket);
    void hand_over(Arrival&& arrival);
    /// Calls `done`, on a lane's thread, once every lane has been without connections.
    void when_lanes_empty(std::function<void()> done);
    void drop_connections(Lane::Drop which);
    std::size_t connection_count() const;
    std::optional<ClusterStatus> cluster_status() const;
    void fail(Error error);
    void stop_gracefully();

    ApplicationOptions options_;
    Budgets budgets_;
    LogSink& log_;
    SystemClock clock_;
    SystemRandom random_;
    PasswordRule passwords_;
    /// It is null without a kit, and outlives all that report to it.
    std::shared_ptr<testkit::NodeProbe> probe_;
    std::unique_ptr<PrometheusServer>
        prometheus_;                  // what waits in the core's loop may hold its sockets
    std::unique_ptr<SqsServer> sqs_;  // the same
    EventLoop http_loop_;             // the same
    std::unique_ptr<Core> core_;
    std::unique_ptr<CoreThread> core_thread_;
    std::shared_ptr<storage::DurableStore> store_;  // its threads post to core_thread_
    std::unique_ptr<BodyBudget> bodies_;
    std::vector<std::unique_ptr<Lane>> lanes_;
    std::unique_ptr<AdmissionControl> admission_;
    LogLimit refusals_;
    /// Null where there is no TLS listener, and neither that nor PROXY headers.
    std::shared_ptr<TlsContext> tls_;
    std::unique_ptr<HandshakeThread> handshakes_;
    std::vector<std::shared_ptr<Listener>> listeners_;
    std::unique_ptr<ResourceWatch> watch_;
    std::unique_ptr<LinkSupervisor> links_;
    std::uint16_t last_link_port_ = 0;
    std::unique_ptr<ManagementServer> management_;
    /// Null where no cluster is wanted.
    std::unique_ptr<ClusterServer> cluster_;
    /// The same.
    std::unique_ptr<ShardFounding> founding_;
    std::unique_ptr<FailureResponse> failures_;
    std::unique_ptr<MemberReplacement> replacement_;
    /// Null for a broker in memory.
    std::unique_ptr<StorageWatch> storage_watch_;
    /// These two are null without a cluster.
    std::unique_ptr<ReplicaGuard> guard_;
    std::unique_ptr<ClusterClock> cluster_clock_;
    const Milliseconds started_ = clock_.now().monotonic;
    Milliseconds next_handover_{0};
    /// How many of StorageFindings::rolled_back the guard has been given.
    std::size_t rollbacks_seen_ = 0;
    bool clock_is_set_ = false;
    std::atomic<bool> rejoins_{false};
    std::unique_ptr<BrokerControl> control_;
    std::size_t next_lane_ = 0;
    /// The node is a member of its cluster; the core's thread.
    bool joined_ = false;
    /// By peer: the stream that the core knows of.
    std::map<cluster::NodeId, std::uint64_t> streams_;
    /// The files of load_definitions that wait for their import, in order.
    std::deque<DefinitionFile> definition_files_;
    enum class Definitions : std::uint8_t { waiting, importing, imported };
    Definitions definitions_ = Definitions::waiting;
    bool opened_ = false;
    /// Not after stop_app(), until start_app().
    bool app_wanted_ = true;
    /// Between start and stop_app(); the core's thread.
    bool accepting_ = false;
    /// `leveret ctl suspend_listeners` has closed the AMQP listeners.
    bool suspended_ = false;
    /// Drops the connections that are still open some time after stop_app().
    std::unique_ptr<LoopTimer> app_timer_;
    std::function<void()> app_stopped_;

    mutable std::mutex mutex_;
    std::condition_variable changed_;
    bool running_ = false;      // guarded by mutex_
    bool failed_ = false;       // guarded by mutex_
    bool stopped_ = false;      // guarded by mutex_
    bool lanes_empty_ = false;  // guarded by mutex_
};

}  // namespace lvt::broker
