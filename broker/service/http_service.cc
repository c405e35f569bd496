#include "broker/service/http_service.h"

#include "broker/config/host/descriptor_shares.h"
#include "broker/config/host/machine.h"
#include "broker/net/io/socket_address.h"
#include "broker/net/tls/tls_stream.h"
#include "storage/named_thread.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {

namespace {

/// Limits the concurrent handshakes, which take about 50 KB each.
constexpr std::size_t kHandshakesMax = 256;

}  // namespace

HttpService::HttpService(Parts parts, Ports ports)
    : parts_(std::move(parts)),
      ports_(std::move(ports)),
      // A cluster node serves HTTP before it is a member, so that health checks can report that.
      late_(
          ports_.waits_for_definitions && !parts_.config.load_definitions.empty() &&
          !wants_cluster(parts_.config)),
      admission_(parts_.config.pre_login_connections_max, parts_.clock, parts_.log) {}

Result<void> HttpService::bind() {
    LVT_TRY(bind_port(ports_.addresses.listener, false));
    LVT_TRY(bind_port(ports_.addresses.tls_listener, true));
    if (!ports_.addresses.tls_listener) return {};
    LVT_TRY_ASSIGN(tls_, TlsContext::load(ports_.addresses.tls, parts_.clock, parts_.log));
    return {};
}

Result<void> HttpService::bind_port(const std::optional<ListenAddress>& address, bool tls) {
    if (!address) return {};
    Result<std::shared_ptr<Listener>> listener = Listener::bind(
        {.host = address->host,
         .port = parts_.config.port_to_bind(address->port),
         .tls = tls,
         .late = late_,
         .descriptors_end = descriptor_shares(open_files_max()).http_end},
        parts_.loop,
        parts_.clock,
        parts_.log);
    if (listener.has_error())
        return Error{
            ErrorKind::invalid,
            fmt::format(
                "{}.{}.port: {}", ports_.keys, tls ? "ssl" : "tcp", listener.error().message)};
    listeners_.push_back(std::move(*listener));
    return {};
}

http::Server& HttpService::add_server(http::ServerOptions options, http::Handler& handler) {
    if (!options.memory) options.memory = parts_.memory;
    return *servers_.emplace_back(
        std::make_unique<http::Server>(parts_.loop, parts_.clock, std::move(options), handler));
}

void HttpService::start_thread(const char* name) {
    if (tls_) {
        handshakes_ = std::make_unique<HandshakeThread>(
            HandshakeOptions{
                .timeout = parts_.config.tls_handshake_timeout, .begun_max = kHandshakesMax},
            admission_,
            parts_.clock,
            parts_.log,
            parts_.on_fatal);
        handshakes_->start([this](Arrival arrival) {
            parts_.loop.post(
                [this, arrival = std::move(arrival)]() mutable { adopt(std::move(arrival)); });
        });
    }
    if (!late_) accept_soon();
    thread_ = named_thread(name, [this] {
        run_guarded(parts_.loop, parts_.on_fatal);
        close();
    });
}

void HttpService::adopt(Arrival arrival) {
    const SocketEnd& remote = arrival.remote;
    const std::string peer = host_and_port(remote.address, remote.port);
    const HttpPorts& ports = ports_.addresses;
    const CountLimit& limit = arrival.tls ? ports.tls_connections_max : ports.connections_max;
    const std::shared_ptr<void>& ticket = arrival.tls ? tls_ticket_ : plain_ticket_;
    if (limit && std::cmp_greater(ticket.use_count(), *limit)) {
        return refusals_.write(
            LogLevel::warning,
            fmt::format(
                "the connection from {} is closed: {}.{}.max_connections ({}) is reached",
                peer,
                ports_.keys,
                arrival.tls ? "ssl" : "tcp",
                *limit),
            parts_.clock.now().monotonic);
    }
    servers_.front()->adopt(
        std::move(arrival.socket), {peer, remote.loopback, false, ticket}, std::move(arrival.tls));
}

Result<void> HttpService::open() {
    const std::lock_guard lock(mutex_);
    if (!late_ || closed_) return {};
    for (const auto& listener : listeners_) LVT_TRY(listener->listen());
    accept_soon();
    return {};
}

void HttpService::accept_soon() {
    parts_.loop.post([this] {
        for (const auto& listener : listeners_)
            listener->start([this, from = listener.get()](int fd) { accept(*from, fd); });
    });
}

void HttpService::accept(const Listener& listener, int fd) {
    Arrival arrival;
    arrival.socket = OwnedFd(fd);
    arrival.remote = listener.accepted_from();
    if (!listener.tls()) return adopt(std::move(arrival));
    auto admission = admission_.admit(arrival.remote.address);
    if (!admission) return;
    arrival.admission = std::move(*admission);
    handshakes_->take(std::move(arrival), false, tls_);
}

void HttpService::close() {
    {
        const std::lock_guard lock(mutex_);
        closed_ = true;
        for (const auto& listener : listeners_) listener->close();
    }
    for (const auto& server : servers_) server->close();
}

void HttpService::suspend() {
    {
        const std::lock_guard lock(mutex_);
        closed_ = true;
    }
    parts_.loop.post([listeners = listeners_] {
        for (const auto& listener : listeners) listener->close();
    });
    if (handshakes_) handshakes_->drop_all();
}

void HttpService::stop() {
    if (handshakes_) handshakes_->stop_and_join();
    // The replies that are ready are written first, such as the one to `leveret ctl stop`.
    parts_.loop.post([&loop = parts_.loop] { loop.stop(); });
    if (thread_.joinable()) thread_.join();
}

void HttpService::describe(NodeDescription& out) const {
    for (const auto& listener : listeners_) {
        out.ports.push_back(listener->tls() ? ports_.tls_names : ports_.plain_names);
        out.ports.back().address = listener->name();
    }
    if (tls_) std::ranges::copy(tls_->certificates(), std::back_inserter(out.certificates));
}

}  // namespace lvt::broker
