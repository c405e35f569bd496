#include "broker/app/http/http_service.h"

#include "broker/app/cluster/cluster_server.h"
#include "broker/config/host/descriptor_shares.h"
#include "broker/config/host/machine.h"
#include "broker/net/io/socket_address.h"
#include "broker/net/tls/tls_stream.h"
#include "storage/named_thread.h"

#include <fmt/format.h>

#include <utility>

namespace lvt::broker {

namespace {

/// Limits the concurrent handshakes, which take about 50 KB each.
constexpr std::size_t kHandshakesMax = 256;

}  // namespace

HttpService::HttpService(Parts parts, bool waits_for_definitions)
    : parts_(parts),
      // A cluster node serves HTTP before it is a member, so that health checks can report that.
      late_(
          waits_for_definitions && !parts.config.load_definitions.empty() &&
          !ClusterServer::is_wanted(parts.config)),
      admission_(parts.config.pre_login_connections_max, parts.clock, parts.log) {}

Result<std::unique_ptr<HttpService>> HttpService::bind(Parts parts, const Places& places) {
    std::unique_ptr<HttpService> out(new HttpService(parts, places.waits_for_definitions));
    LVT_TRY(out->bind(places.keys, places.plain, false));
    LVT_TRY(out->bind(places.keys, places.tls, true));
    if (!places.tls) return out;
    auto tls = TlsContext::load(places.tls_config, parts.clock, parts.log);
    if (tls.has_error()) return std::move(tls).error();
    out->tls_ = std::move(*tls);
    return out;
}

Result<void> HttpService::bind(
    const char* keys, const std::optional<ListenAddress>& address, bool tls) {
    if (!address) return {};
    Result<std::shared_ptr<Listener>> listener = Listener::bind(
        {.host = address->host,
         .port = address->port,
         .tls = tls,
         .late = late_,
         .descriptors_end = descriptor_shares(open_files_max()).http_end},
        parts_.loop,
        parts_.clock,
        parts_.log);
    if (listener.has_error())
        return Error{
            ErrorKind::invalid,
            fmt::format("{}.{}.port: {}", keys, tls ? "ssl" : "tcp", listener.error().message)};
    listeners_.push_back(std::move(*listener));
    return {};
}

HttpService::~HttpService() { stop(); }

http::Server& HttpService::add_server(const http::ServerOptions& options, http::Handler& handler) {
    return *servers_.emplace_back(
        std::make_unique<http::Server>(parts_.loop, parts_.clock, options, handler));
}

void HttpService::start(
    const char* thread_name, const FatalHandler& on_fatal,
    std::function<void(int, const std::string&)> on_client) {
    on_client_ = std::move(on_client);
    if (tls_) {
        handshakes_ = std::make_unique<HandshakeThread>(
            HandshakeOptions{
                .timeout = parts_.config.tls_handshake_timeout, .begun_max = kHandshakesMax},
            admission_,
            parts_.clock,
            parts_.log,
            on_fatal);
        handshakes_->start([this](Arrival arrival) {
            // A posted function must be copyable.
            auto shared = std::make_shared<Arrival>(std::move(arrival));
            parts_.loop.post([this, shared] { adopt(std::move(*shared)); });
        });
    }
    if (!late_) accept_soon();
    thread_ = named_thread(thread_name, [this, on_fatal] {
        run_guarded(parts_.loop, on_fatal);
        close();
    });
}

void HttpService::adopt(Arrival arrival) {
    const SocketEnd& remote = arrival.remote;
    const std::string peer = host_and_port(remote.address, remote.port);
    if (on_client_) on_client_(arrival.socket.get(), peer);
    servers_.front()->adopt(
        std::move(arrival.socket), {peer, remote.loopback, false}, std::move(arrival.tls));
}

Result<void> HttpService::open_ports() {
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

void HttpService::close_soon() {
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
    parts_.loop.stop();
    if (thread_.joinable()) thread_.join();
}

std::vector<std::string> HttpService::urls(std::string_view scheme) const {
    std::vector<std::string> out;
    for (const auto& listener : listeners_)
        out.push_back(
            fmt::format("{}{}://{}", scheme, listener->tls() ? "s" : "", listener->name()));
    return out;
}

std::vector<TlsCertificate> HttpService::certificates() const {
    return tls_ ? tls_->certificates() : std::vector<TlsCertificate>{};
}

}  // namespace lvt::broker
