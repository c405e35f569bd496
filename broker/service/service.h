// A Service is an optional part of a node. NodeContext is what the node offers to its services.
// docs/internals/extending.md shows how to add one.
#pragma once

#include "broker/management/api/management_api.h"
#include "broker/management/api/node_facts.h"
#include "broker/management/views/pid_names.h"
#include "broker/member/cluster_member.h"
#include "broker/metrics/exposition.h"
#include "broker/node/client_ports.h"
#include "protocol/base/owned_fd.h"

namespace lvt::broker {

/// The node calls the first six functions in their order. It goes through its services in the order
/// of features(), and for suspend() and stop() in reverse. A start that fails ends after bind()
/// or attach(). A service is destroyed before the core: see NodeParts::keep().
class Service {
public:
    virtual ~Service() = default;

    /// Binds ports. It precedes recovery, so that a port in use is reported at
    /// once. The error's text names the key.
    [[nodiscard]] virtual Result<void> bind() { return {}; }
    /// Connects to the recovered core, whose thread does not run yet.
    virtual void attach() {}
    /// Starts the service's threads. The core's thread runs.
    virtual void start() {}
    /// Tells a standalone node's service, on the core's thread, that load_definitions is imported.
    [[nodiscard]] virtual Result<void> open() { return {}; }
    /// Accepts no more work, because the node begins to stop.
    virtual void suspend() {}
    /// Joins the service's threads. The core's thread has ended.
    virtual void stop() {}

    /// Reports that the topology, the cluster or ClientPorts::is_accepting() may have changed. It
    /// may be called within a turn, so it must not call the core.
    virtual void on_change() {}
    /// Returns true while the service needs its connections, although the node accepts no clients.
    /// It runs on the core's thread, and must become false within seconds.
    virtual bool is_winding_down() const { return false; }
    /// Adds the ports and certificates that ClientPorts does not have. Any thread may call it.
    virtual void describe(NodeDescription&) const {}
    /// Adds the service's state to what the node reports of itself. It runs on the core's thread.
    virtual void add_facts(NodeFacts&) const {}
};

struct NodeContext : NodeParts {
    using NodeParts::NodeParts;

    /// Returns a loop for a service's thread. It outlives the core's loop, and ends on a failure.
    EventLoop& make_loop();
    NodeDescription describe() const;
    /// Only the core's thread may call it.
    ToldFacts facts() const;
    /// Any thread may call these two. They return nothing on a standalone node.
    std::optional<ClusterStatus> cluster_status() const;
    Members members() const { return member ? member->members() : Members{}; }
    /// Passes a relayed message to its subscriber, and any other report to all subscribers.
    void dispatch(const Relayed& relayed) const;

    ClientPorts clients{*this};
    /// It is null on a standalone node.
    std::unique_ptr<ClusterMember> member;
    /// All HTTP servers of the node share this budget.
    const std::shared_ptr<http::MemoryBudget> http_memory = std::make_shared<http::MemoryBudget>(
        budgets_of(config, 0).http_bytes_max,
        "a share of the memory that follows vm_memory_high_watermark");
    std::vector<EventLoop*> loops;

    /// These come from the descriptors of the node's features.
    std::vector<std::span<const Endpoint>> routes;

    // A service adds to these no later than in attach().

    std::vector<MetricSource> metrics;
    /// Each function opens and closes the ports of a protocol, so that it has the given ones.
    std::map<std::string, std::function<Result<void>(std::vector<ProtocolListener>)>>
        protocol_ports;
    SharedParts parts;
    /// The key is the first byte of the messages that a service sends with Core::relay(). The
    /// function runs within a turn, and must not call the core.
    std::map<std::uint8_t, std::function<void(const Relayed&)>> relay_subscribers;
    /// These run on the core's thread when its loop has ended, also after a failure.
    std::vector<std::function<void()>> on_core_exit;
    /// Serves a socket whose HTTP client needs no login. `peer` becomes http::Request::peer. Any
    /// thread may call it.
    std::function<void(OwnedFd, std::string_view peer)> serve_http_owner;
    /// This is the HTTP API. It is set in attach().
    http::Handler* api = nullptr;

    std::vector<std::unique_ptr<Service>> services;
    /// These name the connections and channels of this start. They are set before attach().
    PidNames pids;
    /// The node accepts no clients until `leveret ctl revive`. The core's thread owns this.
    bool is_under_maintenance = false;
};

}  // namespace lvt::broker
