// ReservedPort keeps a TCP port for a node that may be down. Its socket is bound and never listens,
// so clients are refused, and the system gives the port to no other socket.
#pragma once

#include "broker/config/config.h"
#include "protocol/base/owned_fd.h"
#include "protocol/base/result.h"

#include <cstdint>
#include <utility>

namespace lvt::broker {

class ReservedPort {
public:
    /// Port 0 reserves a free one. The new reservation is shared.
    [[nodiscard]] static Result<ReservedPort> reserve(const ListenAddress& address);

    std::uint16_t port() const { return port_; }
    int socket() const { return socket_.get(); }
    /// A shared port can be bound by a listener with SO_REUSEADDR, such as the node's.
    void set_shared(bool shared) const;

private:
    explicit ReservedPort(OwnedFd socket) : socket_(std::move(socket)) {}

    OwnedFd socket_;
    std::uint16_t port_ = 0;
};

}  // namespace lvt::broker
