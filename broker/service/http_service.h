// HttpService is a service with a pair of HTTP ports (plain and TLS) and a thread for their
// connections. TLS handshakes run on a second thread.
#pragma once

#include "broker/http/server.h"
#include "broker/net/io/log_limit.h"
#include "broker/service/service.h"

#include <mutex>
#include <thread>

namespace lvt::broker {

class HttpService : public Service {
public:
    /// The references must outlive the service. Its thread runs `loop`.
    struct Parts {
        const Config& config;
        EventLoop& loop;
        const Clock& clock;
        LogSink& log;
        FatalHandler on_fatal;
        std::shared_ptr<http::MemoryBudget> memory = nullptr;
    };
    struct Ports {
        /// The configuration keys of the ports start with this word, for example "management".
        const char* keys;
        const HttpPorts& addresses;
        /// These describe the two ports, without their addresses.
        PortDescription plain_names;
        PortDescription tls_names;
        /// A standalone node opens the ports only after load_definitions has been imported.
        bool waits_for_definitions = true;
    };

    HttpService(Parts parts, Ports ports);
    HttpService(NodeContext& node, const Clock& clock, Ports ports)
        : HttpService(
              {node.config, node.make_loop(), clock, node.log, node.fail, node.http_memory},
              std::move(ports)) {}
    ~HttpService() override { HttpService::stop(); }

    Result<void> bind() override;
    Result<void> open() override;
    void suspend() override;
    void stop() override;
    void describe(NodeDescription& out) const override;

    EventLoop& loop() const { return parts_.loop; }
    /// Returns the listeners, the plain one first.
    const std::vector<std::shared_ptr<Listener>>& all() const { return listeners_; }
    /// Adds a server before start_thread(). The first one gets the listeners' clients; the caller
    /// passes sockets to any other. `handler` must live until stop().
    http::Server& add_server(http::ServerOptions options, http::Handler& handler);
    void start_thread(const char* name);

private:
    Result<void> bind_port(const std::optional<ListenAddress>& address, bool tls);
    void accept(const Listener& listener, int fd);
    void accept_soon();
    void adopt(Arrival arrival);
    void close();

    const Parts parts_;
    const Ports ports_;
    /// The ports are bound, but do not listen before open().
    const bool late_;
    std::mutex mutex_;
    bool closed_ = false;  // guarded by mutex_
    std::vector<std::shared_ptr<Listener>> listeners_;
    /// It is null if there is no TLS listener.
    std::shared_ptr<TlsContext> tls_;
    /// Limits the concurrent handshakes from one source address.
    AdmissionControl admission_;
    /// Each open connection of the plain port, or of the TLS port, holds a copy of one of these.
    const std::shared_ptr<void> plain_ticket_ = std::make_shared<bool>();
    const std::shared_ptr<void> tls_ticket_ = std::make_shared<bool>();
    LogLimit refusals_{parts_.log};
    std::vector<std::unique_ptr<http::Server>> servers_;
    /// It is null before start_thread(), and without TLS.
    std::unique_ptr<HandshakeThread> handshakes_;
    std::thread thread_;
};

}  // namespace lvt::broker
