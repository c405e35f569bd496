// Arrival: a client's connection on its way from its listener to a lane.
#pragma once

#include "broker/core/api/tls_peer.h"
#include "broker/net/io/socket_address.h"
#include "broker/net/tls/tls_stream.h"
#include "protocol/base/owned_fd.h"

#include <functional>
#include <memory>

namespace lvt::broker {

class ProtocolSession;
struct SessionParts;

/// Creates the session of a new connection. All lanes call it, each on its own thread.
using SessionFactory = std::function<std::unique_ptr<ProtocolSession>(SessionParts)>;

struct Arrival {
    /// Connected, non-blocking.
    OwnedFd socket;
    /// Who the client is and where it came to.
    SocketEnd remote;
    SocketEnd local;
    SessionFactory make_session;
    /// Its place among the connections of its source that have not logged in (AdmissionControl); given back with it.
    std::shared_ptr<void> admission;
    /// Null where nothing is encrypted; else its handshake is done when a lane sees it.
    std::unique_ptr<TlsStream> tls;
    std::shared_ptr<const TlsPeer> tls_peer;
    /// See PeerInfo.
    bool owner = false;
};

}  // namespace lvt::broker
