// The sockets of the links between nodes.
#pragma once

namespace lvt::broker {

/// Enables keepalive and timeouts, so that a dead peer is detected even on an idle link.
void enable_peer_keepalive(int fd);

}  // namespace lvt::broker
