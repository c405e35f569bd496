// SqsServer: Amazon SQS's API. Requests are read and answers written on a thread of its own; the endpoint works on the core's.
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

}  // namespace lvt::sqs

namespace lvt::broker {

class SqsServer {
public:
    /// All must outlive its thread.
    struct Parts {
        const Config& config;
        const Core& core;
        CoreThread& thread;
        const Clock& clock;
        LogSink& log;
    };

    /// Binds where the configuration says so. The error's text names the key.
    [[nodiscard]] static Result<std::unique_ptr<SqsServer>> bind(Parts parts);
    /// Not before the core's loop is gone, which may hold answers under way.
    ~SqsServer();
    SqsServer(const SqsServer&) = delete;
    SqsServer& operator=(const SqsServer&) = delete;

    /// Before the core's thread starts. Both functions are called on that thread.
    void open(std::function<bool()> accepts_clients, std::function<void(std::size_t)> on_request);
    /// Starts the thread and accepts. `memory`: of all that speak HTTP with this node.
    void start(std::shared_ptr<http::MemoryBudget> memory, const FatalHandler& on_fatal);
    /// See HttpService::open_ports().
    [[nodiscard]] Result<void> open_ports() { return service_->open_ports(); }
    /// Any thread: nobody is accepted any more.
    void close_listeners();
    /// After the core's thread has ended.
    void stop();
    /// "sqs://127.0.0.1:9324", "sqss://[::]:9325".
    std::vector<std::string> urls() const;
    std::vector<TlsCertificate> certificates() const { return service_->certificates(); }

private:
    explicit SqsServer(Parts parts);
    void note_client(int fd, const std::string& peer);
    /// The server's thread: tells, on any, whether the client has hung up.
    std::function<bool()> watch(const std::string& peer) const;
    void arm();

    const Parts parts_;
    EventLoop loop_;
    sqs::RandomStock random_;  // the core's thread
    std::unique_ptr<sqs::Endpoint> endpoint_;
    /// Made on the core's thread when it is needed first.
    std::unique_ptr<LoopTimer> timer_;
    std::unique_ptr<sqs::Handler> handler_;
    /// Descriptors by the names of those who came on them; some may be somebody else's by now.
    std::unordered_map<std::string, int> sockets_;
    std::unordered_map<int, std::string> peers_;
    /// It is the last member, so that its connections end before their handler.
    std::unique_ptr<HttpService> service_;
};

}  // namespace lvt::broker
