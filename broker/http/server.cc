#include "broker/http/server.h"

#include "broker/http/connection.h"
#include "broker/http/connections.h"
#include "broker/net/tls/tls_stream.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <utility>

namespace lvt::http {

namespace {

constexpr int kUnsentBytesMax = 128 * 1024;

}  // namespace

Server::Server(broker::EventLoop& loop, const Clock& clock, ServerOptions options, Handler& handler)
    : connections_(std::make_shared<Connections>(loop, clock, std::move(options), handler)) {}

Server::~Server() { close(); }

void Server::adopt(OwnedFd socket, Peer peer) {
    adopt(std::move(socket), std::move(peer), nullptr);
}

void Server::adopt(OwnedFd socket, Peer peer, std::unique_ptr<broker::TlsStream> tls) {
    if (!connections_->handler) return;
    // A part of a long response must not wait for the acknowledgement of the previous one.
    // Both options fail harmlessly on a Unix socket.
    const int on = 1;
    ::setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    // Without this limit the kernel buffers megabytes for a client that does not read.
    ::setsockopt(
        socket.get(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentBytesMax, sizeof kUnsentBytesMax);
    connections_->evict_if_full();
    std::make_shared<Connection>(connections_, std::move(socket), std::move(peer), std::move(tls))
        ->start();
}

void Server::close() { connections_->close(); }

}  // namespace lvt::http
