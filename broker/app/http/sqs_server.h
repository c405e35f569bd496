// SqsServer serves Amazon SQS's API. It reads requests and writes responses on a thread of its own,
// and runs the endpoint on the core's thread.
#pragma once

#include "broker/app/http/http_service.h"
#include "broker/config/config.h"
#include "broker/core/core.h"
#include "broker/net/amqp/core_thread.h"
#include "broker/sqs/random_stock.h"

#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

namespace lvt::http {

class MemoryBudget;

}  // namespace lvt::http

namespace lvt::sqs {

class Endpoint;
class Handler;
class LeaseObserver;

}  // namespace lvt::sqs

namespace lvt::broker {

class SqsServer {
public:
    /// These references must outlive the server's thread.
    struct Parts {
        const Config& config;
        const Core& core;
        CoreThread& thread;
        const Clock& clock;
        LogSink& log;
        /// It is null without the test kit.
        sqs::LeaseObserver* observer = nullptr;
    };

    /// Binds the configured ports. The error's text names the key.
    [[nodiscard]] static Result<std::unique_ptr<SqsServer>> bind(Parts parts);
    /// Requires that the core's loop is destroyed, because it may hold pending responses.
    ~SqsServer();
    SqsServer(const SqsServer&) = delete;
    SqsServer& operator=(const SqsServer&) = delete;

    /// Must be called before the core's thread starts. Both functions are called on that thread.
    void open(std::function<bool()> accepts_clients, std::function<void(std::size_t)> on_request);
    /// Starts the thread and accepts clients. `memory` is shared by all HTTP servers of the node.
    void start(std::shared_ptr<http::MemoryBudget> memory, const FatalHandler& on_fatal);
    /// See HttpService::open_ports().
    [[nodiscard]] Result<void> open_ports() { return service_->open_ports(); }
    /// Stops accepting clients. Any thread may call it.
    void close_listeners();
    /// Requires that the core's thread has ended.
    void stop();
    /// Requires open(). Only the core's thread may use the result.
    sqs::Endpoint& endpoint() { return *endpoint_; }
    /// Sets the timer for the endpoint's next deadline, on the core's thread.
    void arm();
    /// Returns URLs such as "sqs://127.0.0.1:9324" and "sqss://[::]:9325".
    std::vector<std::string> urls() const;
    std::vector<TlsCertificate> certificates() const { return service_->certificates(); }

private:
    explicit SqsServer(Parts parts);
    void note_client(int fd, const std::string& peer);
    /// Runs on the server's thread. Any thread may call the result to check whether the client has
    /// disconnected.
    std::function<bool()> watch(const std::string& peer) const;

    const Parts parts_;
    EventLoop loop_;
    sqs::RandomStock random_;  // Only the core's thread uses it.
    std::unique_ptr<sqs::Endpoint> endpoint_;
    /// It is created on the core's thread when it is first needed.
    std::unique_ptr<LoopTimer> timer_;
    std::unique_ptr<sqs::Handler> handler_;
    /// Maps the clients' names to their descriptors. A descriptor may have been reused since.
    std::unordered_map<std::string, int> sockets_;
    std::unordered_map<int, std::string> peers_;
    /// It is the last member, so that its connections end before their handler.
    std::unique_ptr<HttpService> service_;
};

}  // namespace lvt::broker
