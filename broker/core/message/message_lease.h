// MessageLease: a client of SQS holds a message until a time.
#pragma once

#include <cstdint>

namespace lvt::broker {

struct MessageLease {
    /// Wall clock, milliseconds since 1970; 0: the client gave it up.
    std::uint64_t until_ms = 0;
    /// Whoever knows it may act for the client.
    std::uint64_t secret = 0;

    bool operator==(const MessageLease&) const = default;
};

}  // namespace lvt::broker
