// Links: the interface through which a component uses dedicated connections to other nodes.
#pragma once

#include "cluster/transport/peer_link.h"

#include <cstdint>
#include <string>

namespace lvt::broker {

/// Each link has a number that is never reused. The links' owner reports when one is open, drained
/// or closed, and passes on its frames.
class Links {
public:
    /// Dials a dedicated connection. If that fails, the link is reported as closed.
    virtual std::uint64_t open(const std::string& host, std::uint16_t port) = 0;
    /// Drops nothing while the link is open. The payload may be given in two parts.
    virtual void write(
        std::uint64_t link, cluster::FrameType type, ByteView payload, ByteView rest) = 0;
    /// Returns true while output waits for the socket, so that more would only be copied. The link
    /// is reported as drained when all of it is sent.
    virtual bool is_backed_up(std::uint64_t link) const = 0;
    /// Closes the link, which is reported like any other close.
    virtual void drop(std::uint64_t link, const std::string& reason) = 0;

protected:
    ~Links() = default;
};

}  // namespace lvt::broker
