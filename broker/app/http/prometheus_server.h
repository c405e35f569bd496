// PrometheusServer: metrics for Prometheus over HTTP, on a thread of its own, between its listener and the core.
#pragma once

#include "broker/app/http/http_service.h"
#include "broker/app/node/resource_watch.h"
#include "broker/config/config.h"
#include "broker/core/core.h"
#include "broker/management/views/pid_names.h"
#include "broker/net/amqp/core_thread.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace lvt::http {

class MemoryBudget;

}  // namespace lvt::http

namespace lvt::broker {

class LinkSupervisor;
struct ClusterStatus;

class PrometheusServer {
public:
    /// All must outlive its thread.
    struct Parts {
        /// See ManagementServer::memory().
        std::shared_ptr<http::MemoryBudget> memory;
        const Config& config;
        const Core& core;
        CoreThread& thread;
        const ResourceWatch& watch;
        const Clock& clock;
        LogSink& log;
        PidNames pids;
        /// Any thread. Nothing where there is no cluster.
        std::function<std::optional<ClusterStatus>()> cluster;
        const LinkSupervisor& links;
    };

    /// Binds where the configuration says so. The error's text names the key.
    [[nodiscard]] static Result<std::unique_ptr<PrometheusServer>> bind(
        const Config& config, const Clock& clock, LogSink& log);
    /// As stop(). Not before the core's loop is gone, which may hold answers under way.
    ~PrometheusServer();
    PrometheusServer(const PrometheusServer&) = delete;
    PrometheusServer& operator=(const PrometheusServer&) = delete;

    /// Starts the thread and accepts.
    void start(Parts parts, const FatalHandler& on_fatal);
    /// Any thread: ends it at once.
    void stop();
    /// It has the listeners and their certificates.
    const HttpService& service() const { return *service_; }

private:
    class Handler;

    PrometheusServer();

    EventLoop loop_;
    std::unique_ptr<Handler> handler_;
    /// It is the last member, so that its connections end before their handler.
    std::unique_ptr<HttpService> service_;
};

}  // namespace lvt::broker
