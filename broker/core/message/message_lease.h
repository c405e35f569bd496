// MessageLease: an SQS client's hold on a message until a deadline.
#pragma once

#include <cstdint>

namespace lvt::broker {

struct MessageLease {
    /// The deadline is in wall clock milliseconds since 1970. It is 0 if the client ended the
    /// lease.
    std::uint64_t until_ms = 0;
    /// A request that has this secret may act for the client.
    std::uint64_t secret = 0;

    bool operator==(const MessageLease&) const = default;
};

}  // namespace lvt::broker
