// HttpService owns the listeners, thread and connections of one pair of HTTP ports (plain and TLS).
// The HTTP API, the SQS API and the metrics each have one. TLS handshakes run on a second thread.
#pragma once

#include "broker/config/config.h"
#include "broker/http/server.h"
#include "broker/net/accept/admission_control.h"
#include "broker/net/accept/handshake_thread.h"
#include "broker/net/accept/listener.h"
#include "broker/net/tls/tls_context.h"

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace lvt::broker {

class HttpService {
public:
    /// All of these must outlive the service. Its thread runs `loop`.
    struct Parts {
        const Config& config;
        EventLoop& loop;
        const Clock& clock;
        LogSink& log;
    };
    struct Places {
        /// The configuration keys of the ports start with this word, for example "management".
        const char* keys;
        std::optional<ListenAddress> plain;
        std::optional<ListenAddress> tls;
        const TlsConfig& tls_config;
        /// The ports open only after load_definitions has been imported.
        bool waits_for_definitions = true;
    };

    /// The error's text names the key.
    [[nodiscard]] static Result<std::unique_ptr<HttpService>> bind(
        Parts parts, const Places& places);
    /// Calls stop().
    ~HttpService();
    HttpService(const HttpService&) = delete;
    HttpService& operator=(const HttpService&) = delete;

    /// Adds a server before start(). The first one gets the listeners' clients; the caller passes
    /// sockets to any other. `handler` must outlive the service.
    http::Server& add_server(const http::ServerOptions& options, http::Handler& handler);
    /// Starts the thread. It calls `on_client` with the socket and name of each accepted client.
    void start(
        const char* thread_name, const FatalHandler& on_fatal,
        std::function<void(int fd, const std::string& peer)> on_client = nullptr);
    /// Opens the ports that refuse connections until load_definitions is imported, as those of a
    /// node without a cluster do. Does nothing for other ports, or after a close. Any thread may
    /// call it.
    [[nodiscard]] Result<void> open_ports();
    /// Stops accepting, and abandons the handshakes in progress. Any thread may call it.
    void close_soon();
    /// Closes all connections, and joins the threads.
    void stop();

    bool empty() const { return listeners_.empty(); }
    /// Returns the listeners, the plain one first.
    const std::vector<std::shared_ptr<Listener>>& all() const { return listeners_; }
    std::vector<TlsCertificate> certificates() const;
    /// Returns URLs such as "http://127.0.0.1:15672". A TLS listener's scheme gets an "s" appended.
    std::vector<std::string> urls(std::string_view scheme) const;

private:
    HttpService(Parts parts, bool waits_for_definitions);
    Result<void> bind(const char* keys, const std::optional<ListenAddress>& address, bool tls);
    void accept(const Listener& listener, int fd);
    void accept_soon();
    void adopt(Arrival arrival);
    void close();

    const Parts parts_;
    /// The ports are bound, but do not listen before open_ports().
    const bool late_;
    std::mutex mutex_;
    bool closed_ = false;  // guarded by mutex_
    std::vector<std::shared_ptr<Listener>> listeners_;
    /// It is null if there is no TLS listener.
    std::shared_ptr<TlsContext> tls_;
    /// Limits the concurrent handshakes from one source address.
    AdmissionControl admission_;
    std::function<void(int, const std::string&)> on_client_;
    std::vector<std::unique_ptr<http::Server>> servers_;
    /// It is null before start(), and without TLS.
    std::unique_ptr<HandshakeThread> handshakes_;
    std::thread thread_;
};

}  // namespace lvt::broker
