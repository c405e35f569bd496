// SocketOptions: how the sockets of clients behave.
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
};

/// What the kernel is to know of them. Sockets have it from the listening one that they were accepted from.
void set_options(int listening, const SocketOptions& options);

}  // namespace lvt::broker
