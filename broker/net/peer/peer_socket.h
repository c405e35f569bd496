// The sockets of the links between nodes.
#pragma once

#include <cstdint>
#include <string>

namespace lvt::broker {

/// An address, not a name.
[[nodiscard]] bool is_numeric_host(const std::string& host);

/// A connection to a numeric host that is being made, watched over; -1 with errno.
[[nodiscard]] int dial_peer(const std::string& host, std::uint16_t port);

/// A peer whose machine is gone shows even where nothing is said.
void watch_over_peer(int fd);

}  // namespace lvt::broker
