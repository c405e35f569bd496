#include "broker/config/host/descriptor_shares.h"

#include <algorithm>
#include <limits>

namespace lvt::broker {

namespace {

constexpr int kReservedMin = 32;
constexpr int kReservedMax = 4096;
/// With this many descriptors, the store's tables of 64 MB each need no limit.
constexpr int kPlenty = 65'536;

}  // namespace

DescriptorShares descriptor_shares(std::uint64_t descriptors) {
    if (descriptors == 0) return {};
    const int all =
        static_cast<int>(std::min<std::uint64_t>(descriptors, std::numeric_limits<int>::max()));
    const int reserved = std::min(std::clamp(all / 6, kReservedMin, kReservedMax), all / 2);
    DescriptorShares shares;
    shares.clients_end = all - reserved;
    shares.http_end = shares.clients_end + reserved / 5;
    if (all < kPlenty) shares.tables_max = reserved / 2;
    return shares;
}

}  // namespace lvt::broker
