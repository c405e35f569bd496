// HttpListeners: where clients of one of the broker's HTTP servers come in, with and without TLS. Handshakes are made on a thread of their own.
#pragma once

#include "broker/config/config.h"
#include "broker/net/accept/admission_control.h"
#include "broker/net/accept/handshake_thread.h"
#include "broker/net/accept/listener.h"
#include "broker/net/tls/tls_context.h"

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

class HttpListeners {
public:
    /// All must outlive it. `loop` is the server's.
    struct Parts {
        const Config& config;
        EventLoop& loop;
        const Clock& clock;
        LogSink& log;
    };
    struct Places {
        /// What the keys of the ports begin with, for the texts of errors: "management".
        const char* keys;
        std::optional<ListenAddress> plain;
        std::optional<ListenAddress> tls;
        /// Of `tls`.
        const TlsConfig& tls_config;
    };

    /// The error's text names the key.
    [[nodiscard]] static Result<std::unique_ptr<HttpListeners>> bind(
        Parts parts, const Places& places);
    HttpListeners(const HttpListeners&) = delete;
    HttpListeners& operator=(const HttpListeners&) = delete;

    /// Accepts when the loop runs. `arrived`: on its thread.
    void start(std::function<void(Arrival)> arrived, const FatalHandler& on_fatal);
    /// Opens the ports that refuse connections until load_definitions is imported, as those of a
    /// node without a cluster do. Does nothing for other ports, or after a close. Any thread.
    [[nodiscard]] Result<void> open_ports();
    /// The loop's thread.
    void close();
    /// Any thread: nothing is accepted any more, and handshakes under way are given up.
    void close_soon();
    /// Ends the thread of handshakes; before the loop ends.
    void stop();

    bool empty() const { return listeners_.empty(); }
    /// The plain one first.
    const std::vector<std::shared_ptr<Listener>>& all() const { return listeners_; }
    std::vector<TlsCertificate> certificates() const;
    /// "http://127.0.0.1:15672"; the scheme of those with TLS has an s more.
    std::vector<std::string> urls(std::string_view scheme) const;

private:
    explicit HttpListeners(Parts parts);
    Result<void> bind(const char* keys, const std::optional<ListenAddress>& address, bool tls);
    void accept(const Listener& listener, int fd);
    void accept_soon();

    const Parts parts_;
    /// The ports are bound, but do not listen before open_ports().
    const bool late_;
    std::mutex mutex_;
    bool closed_ = false;  // guarded by mutex_
    std::vector<std::shared_ptr<Listener>> listeners_;
    /// Null where no listener wants it.
    std::shared_ptr<TlsContext> tls_;
    /// Connections of one source under way through their handshake.
    AdmissionControl admission_;
    std::function<void(Arrival)> arrived_;
    /// Null before start(), and where there is no TLS.
    std::unique_ptr<HandshakeThread> handshakes_;
};

}  // namespace lvt::broker
