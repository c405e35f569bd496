// ManagementServer: the HTTP API on a thread of its own, between its listener and the core. TLS handshakes come before it, on another.
#pragma once

#include "broker/app/http/http_service.h"
#include "broker/app/node/resource_watch.h"
#include "broker/config/config.h"
#include "broker/core/core.h"
#include "broker/management/views/members.h"
#include "broker/net/accept/listener.h"
#include "broker/net/amqp/core_thread.h"
#include "protocol/base/owned_fd.h"
#include "protocol/base/random.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

class AmqpCaller;
class LinkSupervisor;
class ManagementApi;
class RecentLog;
class SkewWatch;
class SliceQueue;
class StopCheck;
struct ClusterStatus;
struct NodeFacts;
struct ToldFacts;

}  // namespace lvt::broker

namespace lvt::http {

class MemoryBudget;

}  // namespace lvt::http

namespace lvt::broker {

class ManagementServer {
public:
    /// All must outlive it. `loop` is the server's own; it must outlive the core thread's loop too.
    struct Parts {
        const Config& config;
        const Core& core;
        CoreThread& thread;
        EventLoop& loop;
        const Clock& clock;
        RecentLog& log;
        const std::vector<std::shared_ptr<Listener>>& amqp_listeners;
    };

    /// What it asks of the application, on the core's thread.
    struct Hooks {
        std::function<bool()> accepts_clients;
        std::function<bool()> under_maintenance;
        std::function<std::vector<std::shared_ptr<Listener>>()> prometheus_listeners;
        std::function<std::vector<TlsCertificate>()> certificates;
        /// Nothing where there is no cluster.
        std::function<std::optional<ClusterStatus>()> cluster;
        Members members;
        std::function<void(NodeFacts&)> add_storage_problems;
        std::function<bool()> listeners_suspended;
        ReplicaRequests operate_replicas;
        LinkSupervisor* links = nullptr;
    };

    /// Binds where the configuration says so. The error's text names the key.
    [[nodiscard]] static Result<std::unique_ptr<ManagementServer>> bind(Parts parts);
    /// As stop().
    ~ManagementServer();

    /// Before the core's thread starts: the API acts as a client on the core's inner lane.
    void open(ResourceWatch& watch, Hooks hooks);
    /// Starts the thread and accepts; nothing where nobody can come: by no listener, and not `otherwise` (the control socket, members).
    void start(bool otherwise, const FatalHandler& on_fatal);
    /// Any thread: serves who has come by the control socket and may do everything.
    void adopt_owner(OwnedFd socket);
    /// Any thread: a request that another member's user has made there, about this node alone. `done` is called on the server's thread.
    void answer_member(
        MemberRequest request, std::function<void(unsigned status, std::string body)> done);
    /// See HttpService::open_ports().
    [[nodiscard]] Result<void> open_ports();
    /// Any thread: nothing is accepted any more.
    void close_listeners();
    /// Ends the thread.
    void stop();

    /// Of all that speak HTTP with this node.
    const std::shared_ptr<http::MemoryBudget>& memory() const { return memory_; }

    /// "http://127.0.0.1:15672", "https://[::]:15671"; none where nothing listens.
    std::vector<std::string> urls() const;
    /// What this node tells others. The core's thread, after open().
    ToldFacts told_facts() const;

private:
    explicit ManagementServer(Parts parts);
    NodeFacts node_facts() const;

    Parts parts_;
    Milliseconds started_;
    ResourceWatch* watch_ = nullptr;
    Hooks hooks_;
    /// It is null if the node is not configured for a cluster.
    std::unique_ptr<SkewWatch> skew_;
    std::unique_ptr<StopCheck> stop_check_;
    SystemRandom random_;
    std::unique_ptr<AmqpCaller> caller_;
    std::unique_ptr<SliceQueue> slices_;
    std::shared_ptr<http::MemoryBudget> memory_;
    std::unique_ptr<ManagementApi> api_;
    /// Of the control socket: strangers do not take its places.
    http::Server* owners_server_ = nullptr;
    /// It is the last member, so that its connections end before their handler.
    std::unique_ptr<HttpService> service_;
};

}  // namespace lvt::broker
