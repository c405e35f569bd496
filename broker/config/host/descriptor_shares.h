// DescriptorShares: who may have how many of the process's file descriptors.
#pragma once

#include <cstdint>

namespace lvt::broker {

/// The kernel gives a socket the lowest free number, so the number tells how many are in use. Without a limit on clients the journal could not open
/// its next segment, and nobody could ask `leveret ctl` why.
struct DescriptorShares {
    /// An AMQP client's socket with this number or a higher one is refused.
    int clients_end = 0;
    /// The same for the HTTP API and the metrics: health checks are answered when clients have all of theirs.
    int http_end = 0;
    /// Table files that the store keeps open; 0 = all.
    int tables_max = 0;
};

/// `descriptors` is what the process may have; 0 = unknown, nobody is refused then.
[[nodiscard]] DescriptorShares descriptor_shares(std::uint64_t descriptors);

}  // namespace lvt::broker
