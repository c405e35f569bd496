// The sockets of the links between nodes.
#pragma once

#include <cstdint>
#include <string>

namespace lvt::broker {

/// Returns true if `host` is an IP address rather than a name.
[[nodiscard]] bool is_numeric_host(const std::string& host);

/// Starts a non-blocking connect to a numeric host, with keepalive. Returns -1 and sets errno if it
/// fails.
[[nodiscard]] int dial_peer(const std::string& host, std::uint16_t port);

/// Enables keepalive and timeouts, so that a dead peer is detected even on an idle link.
void enable_peer_keepalive(int fd);

}  // namespace lvt::broker
