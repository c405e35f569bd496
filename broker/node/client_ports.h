// ClientPorts owns the path from a client's port to the core: listeners, admission, PROXY headers,
// TLS handshakes and lanes. All protocols that run on lanes share it.
#pragma once

#include "broker/net/accept/handshake_thread.h"
#include "broker/net/accept/listener.h"
#include "broker/net/lanes/lane.h"
#include "broker/node/node_parts.h"
#include "broker/session/body_credit.h"
#include "protocol/base/log_sink.h"

#include <atomic>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// FilteredLog gives one category of log lines a level of its own.
class FilteredLog final : public LogSink {
public:
    /// Passes the lines from the level `least` upwards to `next`. Without a level, it passes none.
    FilteredLog(LogSink& next, std::optional<LogLevel> least) : next_(next), least_(least) {}

    void write(LogLevel level, std::string_view line) override {
        if (passes(level)) next_.write(level, line);
    }
    bool enabled(LogLevel level) const override { return passes(level) && next_.enabled(level); }

private:
    bool passes(LogLevel level) const { return least_ && level >= *least_; }

    LogSink& next_;
    std::optional<LogLevel> least_;
};

/// What a node reports about one of its listeners.
struct PortDescription {
    /// This is RabbitMQ's name for the protocol, such as "amqp/ssl". Listings omit a port without.
    std::string protocol;
    /// The log shows the address after this scheme, such as "amqps".
    std::string scheme;
    /// It has the form "127.0.0.1:5672", with the real port.
    std::string address;
};

struct NodeDescription {
    std::vector<PortDescription> ports;
    std::vector<TlsCertificate> certificates;
};

/// While the core's thread runs, only that thread may call it, except where noted.
class ClientPorts {
public:
    struct Protocol {
        /// It is the scheme of URLs, such as "amqp".
        std::string name;
        /// The keys of the addresses are KEYS.tcp.N and KEYS.ssl.N.
        std::string keys;
        SessionFactory make_session;
        /// Each connection starts with a PROXY header.
        bool is_proxied = false;
        /// Its clients use WebSocket, which changes how listings name its ports.
        bool is_web = false;
        /// If it is null, TLS follows `ssl_options`. Only listen() reads it.
        const TlsConfig* tls = nullptr;
        /// Its clients come in great numbers, so new ones are refused while memory is short.
        bool yields_memory = false;
    };

    explicit ClientPorts(NodeParts& node);

    /// Binds ports, which accept clients whenever the node does. The error's text names the
    /// key, unless Protocol::keys is empty. `id` names the ports for close_port().
    [[nodiscard]] Result<void> listen(
        const std::vector<ListenAddress>& addresses, bool tls, const Protocol& protocol,
        const std::string& id = {});
    /// Its connections stay.
    void close_port(const std::string& id);
    /// These may be changed until make_lanes().
    SessionOptions& session_options() { return session_options_; }
    /// Requires NodeParts::watch.
    void make_lanes();
    void start();

    /// Accepts clients for the first time.
    [[nodiscard]] Result<void> open();
    /// Binds the ports again and accepts clients. If one port fails, all stay closed.
    [[nodiscard]] Result<void> reopen();
    /// Refuses connections until reopen(), but keeps the ports and serves internal clients.
    void suspend();
    /// Refuses internal clients too, and abandons the handshakes in progress.
    void refuse_clients();
    void close_listeners();
    /// Serves a client that came through no port. `trusted` sets PeerInfo::owner.
    void serve_amqp(OwnedFd socket, bool trusted);
    /// Gives the first lane a session without a socket. Returns false if the node accepts no clients.
    [[nodiscard]] bool serve_in_process(SessionFactory make_session);

    /// Calls `done` on a lane's thread once every lane has been empty. Any thread may call it.
    void when_empty(std::function<void()> done);
    /// Any thread may call it.
    void drop_connections(Lane::Drop which);
    /// Ends the threads after their pending work. The core's thread must not call it.
    void begin_stop();

    bool is_accepting() const { return is_accepting_; }
    bool is_suspended() const { return is_suspended_; }
    std::size_t connection_count() const;
    void describe(NodeDescription& out) const;
    /// Returns AMQP's listeners in the order of the configuration, those without TLS first.
    const std::vector<std::shared_ptr<Listener>>& amqp_listeners() const { return amqp_listeners_; }
    const std::vector<std::unique_ptr<Lane>>& lanes() const { return lanes_; }
    BodyCredit& bodies() { return *bodies_; }

private:
    struct Port {
        std::shared_ptr<Listener> listener;
        Protocol protocol;
        std::shared_ptr<TlsContext> tls;
        std::string id;
    };

    void start_handshakes();

    void accept_clients();
    void accept(const Port& port, int fd);
    bool lacks_memory() const;
    /// Gives a connection to the next lane, or closes it if the node accepts no clients.
    void hand_over(Arrival&& arrival);

    NodeParts& node_;
    FilteredLog connection_log_;
    LogLimit refusals_;
    SessionOptions session_options_;
    AdmissionControl admission_;
    std::unique_ptr<BodyCredit> bodies_;
    std::vector<std::unique_ptr<Lane>> lanes_;
    std::size_t next_lane_ = 0;
    std::atomic<std::uint16_t> last_own_port_{0};
    /// The key is TlsConfig::key.
    std::map<std::string, std::shared_ptr<TlsContext>> tls_;
    /// It is null unless a port needs it.
    std::unique_ptr<HandshakeThread> handshakes_;
    /// The core's thread holds it to change `ports_` or `tls_`, which describe() reads on any thread.
    mutable std::mutex ports_mutex_;
    std::list<Port> ports_;
    std::vector<std::shared_ptr<Listener>> amqp_listeners_;
    bool is_accepting_ = false;
    bool is_suspended_ = false;
};

}  // namespace lvt::broker
