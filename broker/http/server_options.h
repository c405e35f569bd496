// The limits of an HTTP server, and what it knows about a client.
#pragma once

#include "broker/http/memory_budget.h"
#include "protocol/base/clock.h"

#include <cstdint>
#include <memory>
#include <string>

namespace lvt::http {

struct ServerOptions {
    std::uint32_t header_bytes_max = 32 * 1024;
    std::uint64_t body_bytes_max = 64 * 1024 * 1024;
    /// The configuration key that a 413 response names. It is empty if no key sets the limit.
    std::string body_limit_key;
    /// Limits the memory that all clients make the broker hold. Null means no limit.
    std::shared_ptr<MemoryBudget> memory;
    /// A longer body is read once the handler has admitted its request.
    std::uint64_t unasked_body_bytes_max = 64 * 1024;
    std::size_t connections_max = 512;
    /// Limits the time from the start of the wait for a request to the end of its header.
    Milliseconds header_timeout{30'000};
    /// Limits the time for the body, and again for sending each part of the response.
    Milliseconds body_timeout{120'000};
    /// While memory is short, a connection that stalls for three of these intervals is closed.
    Milliseconds stall_check_interval{1'000};
};

/// Describes the client at the other end of a socket.
struct Peer {
    /// An example is "127.0.0.1:53211".
    std::string name;
    /// The client runs on this machine.
    bool loopback = false;
    /// The client came through a socket that only the broker's own user can open.
    bool trusted = false;
    /// This ticket counts the connection against the limit of its port, until it is closed.
    std::shared_ptr<void> ticket = nullptr;
};

}  // namespace lvt::http
