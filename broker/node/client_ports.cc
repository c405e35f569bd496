#include "broker/node/client_ports.h"

#include "broker/amqp/connection.h"
#include "broker/config/host/descriptor_shares.h"
#include "broker/config/host/machine.h"
#include "broker/management/json/global_parameters.h"

#include <algorithm>
#include <atomic>

namespace lvt::broker {
namespace {

SessionOptions configured_session_options(const Config& config) {
    SessionOptions options;
    options.product = config.server.product;
    options.version = config.server.version;
    options.compatibility = config.compatibility;
    options.anonymous_user = config.anonymous_user;
    options.anonymous_password = config.anonymous_password;
    options.channel_max = config.channel_max;
    options.consumers_per_channel_max = config.rules.limits.consumers_per_channel;
    options.frame_max = config.frame_max;
    options.heartbeat_s = config.heartbeat_s;
    options.initial_frame_max = config.initial_frame_max;
    options.max_message_size = config.max_message_size;
    options.handshake_timeout = config.handshake_timeout;
    options.login_failure_delay = config.login_failure_delay;
    options.mechanisms = {config.auth_mechanisms.begin(), config.auth_mechanisms.end()};
    return options;
}

SocketOptions socket_options(const Config& config) {
    return {
        config.tcp.nodelay,
        config.tcp.sndbuf,
        config.tcp.recbuf,
        config.tcp_user_timeout,
        config.tcp.linger_s,
        config.tcp.keepalive};
}

/// Returns the key of a listener, given its position among the keys with this prefix.
std::string listener_key(const Config& config, const std::string& prefix, std::size_t index) {
    std::vector<std::string> keys;
    for (const Setting& setting : config.settings)
        if (setting.key.starts_with(prefix)) keys.push_back(setting.key);
    return index < keys.size() ? keys[index] : fmt::format("{}{}", prefix, index + 1);
}

}  // namespace

ClientPorts::ClientPorts(NodeParts& node)
    : node_(node),
      connection_log_(node.log, node.config.log.connection_level),
      refusals_(node.log),
      session_options_(configured_session_options(node.config)),
      admission_(node.config.pre_login_connections_max, node.clock, node.log) {}

Result<void> ClientPorts::listen(
    const std::vector<ListenAddress>& addresses, bool tls, const Protocol& protocol,
    const std::string& id) {
    const Config& config = node_.config;
    if (addresses.empty()) return {};
    const std::lock_guard lock(ports_mutex_);
    const TlsConfig& tls_config = protocol.tls ? *protocol.tls : config.tls;
    if (tls && !tls_.contains(tls_config.key)) {
        LVT_TRY_ASSIGN(auto context, TlsContext::load(tls_config, node_.clock, node_.log));
        tls_[tls_config.key] = std::move(context);
    }
    if ((tls || protocol.is_proxied) && !handshakes_) {
        const HandshakeOptions options{config.tls_handshake_timeout, config.certificate_login};
        handshakes_ = std::make_unique<HandshakeThread>(
            options, admission_, node_.clock, connection_log_, node_.fail);
        if (!lanes_.empty()) start_handshakes();
    }
    for (std::size_t i = 0; i < addresses.size(); ++i) {
        // The port refuses clients until the node is a member and has imported its definitions.
        const ListenerOptions options{
            addresses[i].host,
            config.port_to_bind(addresses[i].port),
            std::max(config.tcp.backlog, 1024),
            tls,
            !node_.has_opened && (wants_cluster(config) || !config.load_definitions.empty()),
            descriptor_shares(open_files_max()).clients_end,
            socket_options(config),
            protocol.make_session};
        auto listener = Listener::bind(options, node_.thread->loop(), node_.clock, node_.log);
        if (listener.has_error()) {
            if (protocol.keys.empty()) return listener.error();
            const auto key = listener_key(config, protocol.keys + (tls ? ".ssl." : ".tcp."), i);
            return Error{ErrorKind::invalid, key + ": " + listener.error().message};
        }
        const Port& port =
            ports_.emplace_back(*listener, protocol, tls ? tls_[tls_config.key] : nullptr, id);
        // A port that is added later takes on the state of the others.
        if (is_accepting_ && !is_suspended_)
            port.listener->start([this, &port](int fd) { accept(port, fd); });
        else if (node_.has_opened)
            port.listener->suspend();
        if (protocol.name == "amqp") amqp_listeners_.push_back(*listener);
    }
    return {};
}

void ClientPorts::close_port(const std::string& id) {
    const std::lock_guard lock(ports_mutex_);
    std::erase_if(ports_, [&id](const Port& port) {
        if (port.id == id) port.listener->close();
        return port.id == id;
    });
}

void ClientPorts::make_lanes() {
    const Config& config = node_.config;
    bodies_ =
        std::make_unique<BodyCredit>(node_.budgets.body_bytes_max, config.max_message_size, [this] {
            for (const auto& lane : lanes_) lane->look_again();
        });
    session_options_.bodies = bodies_.get();
    node_.thread->set_body_credit(*bodies_);
    for (unsigned i = 0; i < std::max(1u, config.io_threads); ++i) {
        LaneOptions options;
        options.index = static_cast<LaneIndex>(i);
        options.on_core_thread = config.io_threads == 0;
        options.session = session_options_;
        options.socket = socket_options(config);
        options.on_read = [&watch = *node_.watch](std::size_t bytes) { watch.count_read(bytes); };
        lanes_.push_back(
            std::make_unique<Lane>(
                std::move(options),
                *node_.thread,
                node_.message_clock,
                connection_log_,
                node_.fail));
        node_.thread->add_lane(*lanes_.back());
    }
}

void ClientPorts::start() {
    for (const auto& lane : lanes_) lane->start();
    if (handshakes_) start_handshakes();
}

void ClientPorts::start_handshakes() {
    handshakes_->start([this](Arrival arrival) {
        node_.thread->loop().post(
            [this, arrival = std::move(arrival)]() mutable { hand_over(std::move(arrival)); });
    });
}

Result<void> ClientPorts::open() {
    for (const Port& port : ports_) LVT_TRY(port.listener->listen());
    accept_clients();
    return {};
}

Result<void> ClientPorts::reopen() {
    for (const Port& port : ports_) {
        Result<void> opened = port.listener->reopen();
        if (opened.has_value()) continue;
        for (const Port& one : ports_) one.listener->suspend();
        return opened;
    }
    accept_clients();
    return {};
}

void ClientPorts::accept_clients() {
    is_accepting_ = true;
    is_suspended_ = false;
    for (const Port& port : ports_)
        port.listener->start([this, &port](int fd) { accept(port, fd); });
}

void ClientPorts::suspend() {
    if (is_accepting_) is_suspended_ = true;
    for (const Port& port : ports_) port.listener->suspend();
}

void ClientPorts::refuse_clients() {
    is_accepting_ = false;
    if (handshakes_) handshakes_->drop_all();
}

void ClientPorts::close_listeners() {
    for (const Port& port : ports_) port.listener->close();
}

/// Idle connections must not raise the alarm, because nothing would end it. A few are accepted in
/// any case, so that consumers can drain the queues.
bool ClientPorts::lacks_memory() const {
    constexpr std::size_t kAlwaysAccepted = 100;
    const std::uint64_t limit = node_.watch->memory_limit_bytes();
    return limit > 0 && connection_count() >= kAlwaysAccepted &&
           node_.watch->memory_used_bytes() > limit - limit / 10;
}

void ClientPorts::accept(const Port& port, int fd) {
    node_.watch->wake();
    const Listener& listener = *port.listener;
    const bool proxied = port.protocol.is_proxied;
    Arrival arrival = listener.arrival(fd);
    const std::string& source = arrival.remote.address;
    if (proxied && !is_in(node_.config.proxy_trusted, source)) {
        refusals_.write(
            LogLevel::warning,
            fmt::format("{} is no trusted proxy (proxy_protocol.trusted.N); it is closed", source),
            node_.clock.now().monotonic);
        return;
    }
    if (port.protocol.yields_memory && lacks_memory()) {
        refusals_.write(
            LogLevel::warning,
            fmt::format(
                "a {} connection from {} is refused: memory is near its limit",
                port.protocol.name,
                source),
            node_.clock.now().monotonic);
        return;
    }
    if (!proxied) {
        auto admission = admission_.admit(source);
        if (!admission) return;
        arrival.admission = std::move(*admission);
    }
    if (!proxied && !listener.tls()) return hand_over(std::move(arrival));
    handshakes_->take(std::move(arrival), proxied, port.tls);
}

void ClientPorts::serve_amqp(OwnedFd socket, bool trusted) {
    node_.watch->wake();
    // The two ends are the connection's name, which must be unique in the whole cluster.
    const std::string here = wants_cluster(node_.config) ? node_.config.node_name : "127.0.0.1";
    Arrival arrival{
        std::move(socket),
        {"127.0.0.1", ++last_own_port_, true},
        {here, 0, true},
        make_amqp_session};
    arrival.owner = trusted;
    hand_over(std::move(arrival));
}

bool ClientPorts::serve_in_process(SessionFactory make_session) {
    if (!is_accepting_) return false;
    node_.watch->wake();
    Arrival arrival;
    arrival.remote.loopback = true;
    arrival.make_session = std::move(make_session);
    lanes_.front()->adopt(std::move(arrival));
    return true;
}

void ClientPorts::hand_over(Arrival&& arrival) {
    if (!is_accepting_) return;
    lanes_[next_lane_]->advertise(advertised_cluster_name(node_.core->topology(), node_.config));
    lanes_[next_lane_]->adopt(std::move(arrival));
    next_lane_ = (next_lane_ + 1) % lanes_.size();
}

void ClientPorts::when_empty(std::function<void()> done) {
    const auto left = std::make_shared<std::atomic<std::size_t>>(lanes_.size());
    const auto count_down = [left, done = std::move(done)] {
        if (--*left == 0) done();
    };
    for (const auto& lane : lanes_) lane->when_empty(count_down);
}

void ClientPorts::drop_connections(Lane::Drop which) {
    for (const auto& lane : lanes_) lane->drop_connections(which);
}

void ClientPorts::begin_stop() {
    if (handshakes_) handshakes_->stop_and_join();
    for (const auto& lane : lanes_) lane->stop_when_drained();
}

std::size_t ClientPorts::connection_count() const {
    std::size_t count = 0;
    for (const auto& lane : lanes_) count += lane->connection_count();
    return count;
}

void ClientPorts::describe(NodeDescription& out) const {
    const std::lock_guard lock(ports_mutex_);
    for (const auto& [listener, protocol, tls, id] : ports_) {
        const std::string& name = protocol.name;
        if (protocol.is_web)
            out.ports.push_back(
                {(tls ? "https/web-" : "http/web-") + name, tls ? "wss" : "ws", listener->name()});
        else
            out.ports.push_back(
                {tls ? name + "/ssl" : name, tls ? name + "s" : name, listener->name()});
    }
    for (const auto& [key, tls] : tls_)
        std::ranges::copy(tls->certificates(), std::back_inserter(out.certificates));
}

}  // namespace lvt::broker
