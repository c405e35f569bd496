// Server: HTTP/1.1 on sockets that somebody else has accepted, with or without TLS. Connections stay open between requests; each has one
// request in hand at a time. A client that sends its header or body too slowly, or too much of either, is ended; nobody sends a long body
// that the handler has not admitted, nor one that there is no memory for. Where there are too many connections, the one that has been silent
// longest goes; first those that have never been given what they asked for.
#pragma once

#include "broker/http/server_options.h"
#include "protocol/base/clock.h"
#include "protocol/base/owned_fd.h"
#include "protocol/http/message.h"

#include <memory>

namespace lvt::broker {
class EventLoop;
class TlsStream;
}  // namespace lvt::broker

namespace lvt::http {

class Connections;

/// The loop's thread only.
class Server {
public:
    /// All must outlive it, and it the loop's run(). Connections that are open when it goes may live as long as the loop.
    Server(broker::EventLoop& loop, const Clock& clock, ServerOptions options, Handler& handler);
    /// As close().
    ~Server();
    Server(const Server&) = delete;
    Server& operator=(const Server&) = delete;

    /// A connected stream socket, and its TLS once the handshake is done; null: the client speaks plainly.
    void adopt(OwnedFd socket, Peer peer, std::unique_ptr<broker::TlsStream> tls);
    void adopt(OwnedFd socket, Peer peer);
    /// Ends all connections; answers that come later go nowhere.
    void close();

private:
    const std::shared_ptr<Connections> connections_;
};

}  // namespace lvt::http
