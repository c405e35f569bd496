// SocketOptions: the TCP settings of client sockets.
#pragma once

#include "protocol/base/clock.h"

#include <optional>

namespace lvt::broker {

struct SocketOptions {
    bool nodelay = true;
    std::optional<int> sndbuf;  // bytes
    std::optional<int> recbuf;  // bytes
    /// How long the peer's TCP may leave sent data unacknowledged; 0 = the system's limit.
    Milliseconds user_timeout{30'000};
    /// Zero: the connection ends with a reset. Above zero: it ends with FIN, and unsent data is
    /// discarded after this many seconds. Empty: it ends with FIN, within the system's limits.
    std::optional<int> linger_s = 0;
    bool keepalive = true;
};

/// Applies the options to a listening socket. Accepted sockets inherit them.
void set_options(int listening, const SocketOptions& options);

/// Makes close() discard unsent data and reset the connection.
void set_reset_on_close(int fd, bool on);

/// Applies `linger_s` to a connection in case the process dies without closing it.
void arm_linger(int fd, const SocketOptions& options);

/// Applies `linger_s` to the close that follows, which neither blocks nor discards sent data.
/// A peer that has closed its side (`peer_has_ended`) cannot write again and gets no reset.
void prepare_close(int fd, const SocketOptions& options, bool peer_has_ended);

}  // namespace lvt::broker
