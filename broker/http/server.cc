#include "broker/http/server.h"

#include "broker/http/connections.h"
#include "broker/net/tls/tls_stream.h"

#include <utility>

namespace lvt::http {

Server::Server(broker::EventLoop& loop, const Clock& clock, ServerOptions options, Handler& handler)
    : connections_(std::make_shared<Connections>(loop, clock, std::move(options), handler)) {}

Server::~Server() { close(); }

void Server::adopt(OwnedFd socket, Peer peer, std::unique_ptr<broker::TlsStream> tls) {
    connections_->adopt(std::move(socket), std::move(peer), std::move(tls));
}

void Server::close() { connections_->close(); }

}  // namespace lvt::http
