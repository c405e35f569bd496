// LimitCounts: the numbers of connections and channels on one node, for the users and virtual hosts
// that have limits. Nodes exchange them, because limits apply to the whole cluster.
//
// The counts travel in the item type of direct replies (peer_item.h). Earlier versions drop a reply
// without a consumer, but would end the stream on an unknown type. The format is frozen:
//
//   vhost:    u32 count, each (u32 size, virtual host, u64 connections) |
//             u32 count, each (u32 size, user, u64 connections, u64 channels)
//   name:     "limits"
//   message:  empty
#pragma once

#include "protocol/base/bytes.h"

#include <cstdint>
#include <map>
#include <optional>

namespace lvt::broker {

struct LimitCounts {
    struct OfUser {
        std::uint64_t connections = 0;
        std::uint64_t channels = 0;

        bool operator==(const OfUser&) const = default;
    };

    std::map<Bytes, std::uint64_t, std::less<>> vhosts;
    std::map<Bytes, OfUser, std::less<>> users;

    bool operator==(const LimitCounts&) const = default;

    /// Returns the number of connections to a virtual host.
    std::uint64_t of_vhost(ByteView name) const;
    OfUser of_user(ByteView name) const;

    Bytes encode() const;
    /// Returns nothing if the bytes are malformed.
    static std::optional<LimitCounts> decode(ByteView bytes);
};

/// This name takes the place of the consumer's name in the direct reply.
inline constexpr ByteView kLimitCounts = "limits";

}  // namespace lvt::broker
