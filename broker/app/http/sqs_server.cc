#include "broker/app/http/sqs_server.h"

#include "broker/config/budgets.h"
#include "broker/http/server.h"
#include "broker/net/io/socket_address.h"
#include "broker/sqs/handler.h"

#include <poll.h>

#include <utility>

namespace lvt::broker {

namespace {

/// Long polls hold a connection each.
constexpr std::size_t kSqsConnectionsMax = 4096;
/// This fits a batch of one megabyte in which every character is escaped as six.
constexpr std::uint64_t kSqsBodyBytesMax = 6 * 1024 * 1024 + 64 * 1024;

}  // namespace

Result<std::unique_ptr<SqsServer>> SqsServer::bind(Parts parts) {
    const SqsConfig& config = parts.config.sqs;
    std::unique_ptr<SqsServer> server(new SqsServer(parts));
    auto service = HttpService::bind(
        {parts.config, server->loop_, parts.clock, parts.log},
        {"sqs", config.listener, config.tls_listener, config.tls});
    if (service.has_error()) return std::move(service).error();
    server->service_ = std::move(*service);
    return server;
}

SqsServer::SqsServer(Parts parts) : parts_(parts) {}

SqsServer::~SqsServer() = default;

void SqsServer::open(
    std::function<bool()> accepts_clients, std::function<void(std::size_t)> on_request) {
    CoreThread& thread = parts_.thread;
    const std::size_t lane = thread.add_inner_lane([this](EffectBatch& batch) {
        endpoint_->on_effects(batch);
        arm();
    });
    // The other half of the memory for unacknowledged messages is left to AMQP consumers.
    const std::uint64_t in_flight_bytes_max = budgets_of(parts_.config, 0).unacked_bytes_max / 2;
    const std::uint64_t watermark = parts_.config.memory_limit_bytes;
    endpoint_ = std::make_unique<sqs::Endpoint>(sqs::EndpointParts{
        parts_.core,
        parts_.clock,
        random_,
        parts_.config.sqs.vhost,
        parts_.config.sqs.creates_queues,
        [&thread, lane](CommandBatch batch) { thread.submit_inner(lane, std::move(batch)); },
        thread.index_of_inner(lane),
        [&thread](AdminRequest request, std::function<void(AdminReply)> done) {
            thread.administer(std::move(request), std::move(done));
        },
        in_flight_bytes_max,
        watermark / 4,
        watermark / 16,
        watermark / 8,
        [&thread](cluster::NodeId peer, Bytes bytes) {
            thread.call([peer, bytes = std::move(bytes)](Core& core, Time) mutable {
                core.relay(peer, std::move(bytes));
            });
        },
        parts_.observer});
    thread.set_on_relayed([this](const Relayed& relayed) {
        endpoint_->on_relayed(relayed);
        arm();
    });
    sqs::AccessRules access;
    access.vhost = parts_.config.sqs.vhost;
    access.default_user = parts_.config.default_user.name;
    access.keys_only = parts_.config.sqs.keys_only;
    access.accepts_any_key = parts_.config.sqs.accepts_any_key;
    if (access.accepts_any_key)
        parts_.log.log(
            LogLevel::warning,
            "sqs.accept_any_key is set: every client that reaches the SQS port acts as user '{}'",
            access.default_user);
    access.loopback_users = {
        parts_.config.loopback_users.begin(), parts_.config.loopback_users.end()};
    handler_ = std::make_unique<sqs::Handler>(sqs::HandlerParts{
        *endpoint_,
        parts_.core,
        parts_.clock,
        std::move(access),
        [this](std::function<void()> work) {
            parts_.thread.loop().post([this, work = std::move(work)] {
                work();
                arm();
            });
        },
        std::move(accepts_clients),
        [this](const std::string& peer) { return watch(peer); },
        std::move(on_request)});
}

void SqsServer::arm() {
    const auto deadline = endpoint_->next_deadline();
    if (!deadline) return;
    if (!timer_)
        timer_ = std::make_unique<LoopTimer>(parts_.thread.loop(), [this] {
            endpoint_->on_timer();
            arm();
        });
    timer_->arm_at_latest(*deadline, parts_.clock.now().monotonic);
}

void SqsServer::start(std::shared_ptr<http::MemoryBudget> memory, const FatalHandler& on_fatal) {
    http::ServerOptions options;
    options.memory = std::move(memory);
    options.connections_max = kSqsConnectionsMax;
    options.body_bytes_max = kSqsBodyBytesMax;
    service_->add_server(options, *handler_);
    service_->start("sqs", on_fatal, std::bind_front(&SqsServer::note_client, this));
}

void SqsServer::note_client(int fd, const std::string& peer) {
    // The previous client with this descriptor has disconnected.
    sockets_.erase(std::exchange(peers_[fd], peer));
    sockets_[peer] = fd;
}

/// The HTTP server owns the socket and may have closed it. The descriptor is then invalid, or
/// belongs to another client.
std::function<bool()> SqsServer::watch(const std::string& peer) const {
    const auto found = sockets_.find(peer);
    if (found == sockets_.end()) return nullptr;
    return [peer, fd = found->second] {
        const SocketEnd remote = remote_end(fd);
        if (host_and_port(remote.address, remote.port) != peer) return true;
        pollfd socket{fd, POLLRDHUP, 0};
        return ::poll(&socket, 1, 0) > 0;
    };
}

void SqsServer::close_listeners() { service_->close_soon(); }

void SqsServer::stop() {
    if (service_) service_->stop();
    timer_.reset();
}

std::vector<std::string> SqsServer::urls() const { return service_->urls("sqs"); }

}  // namespace lvt::broker
