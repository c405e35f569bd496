// DescriptorShares divides the process's file descriptors among clients, HTTP and the store.
#pragma once

#include <cstdint>

namespace lvt::broker {

/// The kernel gives a socket the lowest free number, so the number shows how many are in use.
/// Without a limit on clients, the journal could not open its next segment, and `leveret ctl` could
/// not connect.
struct DescriptorShares {
    /// An AMQP client's socket with this number or a higher one is refused.
    int clients_end = 0;
    /// The HTTP API and the metrics have this higher limit, so that health checks still work when
    /// AMQP clients have used up their share.
    int http_end = 0;
    /// The store keeps at most this many table files open. 0 means no limit.
    int tables_max = 0;
};

/// `descriptors` is the process's limit. If it is 0 (unknown), no connection is refused.
[[nodiscard]] DescriptorShares descriptor_shares(std::uint64_t descriptors);

}  // namespace lvt::broker
