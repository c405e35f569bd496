// Links: connections to other nodes, as whoever wants one for itself alone sees them.
#pragma once

#include "cluster/transport/peer_link.h"

#include <cstdint>
#include <string>

namespace lvt::broker {

/// A link has a number that is never used again. Their owner tells when one is open, drained or closed, and what comes on it.
class Links {
public:
    /// Dials a connection that nothing else uses. It is told as closed where it cannot be made.
    virtual std::uint64_t open(const std::string& host, std::uint16_t port) = 0;
    /// Nothing is dropped while the link stands. The payload may come in two parts.
    virtual void write(
        std::uint64_t link, cluster::FrameType type, ByteView payload, ByteView rest) = 0;
    /// Output waits for its socket: more would only be copied. It is told as drained when all has gone.
    virtual bool is_backed_up(std::uint64_t link) const = 0;
    /// Closes the link, which is told as any other close.
    virtual void drop(std::uint64_t link, const std::string& reason) = 0;

protected:
    ~Links() = default;
};

}  // namespace lvt::broker
