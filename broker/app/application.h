// Application is one node, from its configuration to its threads and sockets. It builds the core, the
// cluster member and the services in order, and stops them in reverse.
#pragma once

#include "broker/app/routes/node_operations.h"
#include "broker/ctl/control_server.h"
#include "broker/node/startup_definitions.h"
#include "broker/service/service.h"

#include <condition_variable>
#include <deque>
#include <mutex>

namespace lvt::broker {

class Application {
public:
    /// Returns before clients can connect; ApplicationOptions::on_ready reports when they can.
    /// ErrorKind::invalid means a wrong configuration, and its text names the key.
    [[nodiscard]] static Result<std::unique_ptr<Application>> start(
        const ApplicationOptions& options);
    /// Runs a start until it would open the store: it loads all certificates and binds all ports.
    /// It starts no thread and contacts nobody, but may write to the data directory.
    [[nodiscard]] static Result<void> rehearse(const ApplicationOptions& options);
    ~Application() { stop(); }
    Application(const Application&) = delete;
    Application& operator=(const Application&) = delete;

    /// Ends all connections, closes the store and joins the threads. A second call does nothing.
    void stop();
    /// Works like stop(), but as if the process were killed: clients and peers get no notice, and
    /// what the core has not given to the store is lost.
    void crash();
    /// Cuts or restores the links to other nodes. Any thread may call it.
    void set_isolated(bool isolated);
    /// See NodeContext::serve_http_owner.
    void adopt_http_owner(OwnedFd socket) const {
        node_.serve_http_owner(std::move(socket), "test kit");
    }
    ClientPorts& clients() { return node_.clients; }
    CoreThread& core_thread() const { return *node_.thread; }

    /// Only the core's thread may use the result.
    const NodeContext& parts() const { return node_; }
    const Config& config() const { return node_.config; }
    const auto& listeners() const { return node_.clients.amqp_listeners(); }
    NodeDescription describe() const { return node_.describe(); }
    /// Returns true once the node has failed for good.
    bool failed() const;
    /// Returns false once the node has failed, or has begun to stop.
    bool is_running() const;
    /// Makes a request as a client of the control socket. `path` lies below /api, and its response
    /// must come in one part. Any thread may call it. `done` is never called if the node stops first.
    void call_route(
        http::Verb verb, const std::string& path, const boost::json::object& body,
        std::function<void(http::Response)> done);

private:
    explicit Application(ApplicationOptions options);

    /// Creates the core and the services, and binds their ports.
    Result<void> bind();
    Result<void> build();
    Result<void> recover();
    void make_watch();
    /// Measures the store's space for the core and for the ResourceWatch.
    std::optional<std::uint64_t> check_space(std::uint64_t wanted_bytes);
    void make_operations();
    Result<void> open_control();
    void run();
    void fail(Error error);

    // These open the ports. They run on the core's thread once that has started.
    /// Parses the files of load_definitions into definition_files_.
    Result<void> read_definition_files();
    /// Imports the files one after the other, then opens the ports.
    void import_definition_files();
    /// Opens a node without a cluster.
    void open_alone();
    /// Continues the start once the node is a member and the cluster has its first definitions.
    void open_if_ready();
    /// Accepts clients for the first time and reports that the broker is ready.
    void open_to_clients();
    /// Tells the other parts that the node has begun or ceased to accept clients.
    void on_accepting_changed();
    void notify_services();
    Result<void> suspend_listeners(bool suspended);
    Result<void> reopen_listeners();

    // These stop the node. The first three run on the core's thread.
    /// Closes the listeners and all connections, and then calls `done`. The control socket stays.
    void stop_app(std::function<void()> done);
    /// Continues stop_app() as soon as no service needs its connections.
    void end_connections();
    /// Fails if an address cannot be bound again. No port listens then.
    Result<void> start_app();
    void stop_gracefully();

    mutable std::mutex mutex_;
    std::condition_variable changed_;
    bool running_ = false;      // guarded by mutex_
    bool failed_ = false;       // guarded by mutex_
    bool stopped_ = false;      // guarded by mutex_
    bool lanes_empty_ = false;  // guarded by mutex_

    NodeContext node_;
    std::unique_ptr<NodeOperations> operations_;
    /// It is null if the node has no control socket.
    std::unique_ptr<ControlServer> control_;
    /// The files of load_definitions that wait for their import, in order.
    std::deque<DefinitionFile> definition_files_;
    enum class Definitions : std::uint8_t { waiting, importing, imported };
    Definitions definitions_ = Definitions::waiting;
    /// It is false from stop_app() until start_app().
    bool app_wanted_ = !node_.options.app_stopped;
    /// After stop_app(), it waits for the services, and then drops the remaining connections.
    std::unique_ptr<LoopTimer> app_timer_;
    std::function<void()> app_stopped_;
};

}  // namespace lvt::broker
