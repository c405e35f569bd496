// LimitCounts: how many connections and channels one node's clients have: only users and virtual hosts with limits are counted, because limits hold for
// the clients of all nodes together.
// Nodes tell each other in an item of the type that direct replies have (peer_item.h), because nodes of earlier versions drop a reply whose consumer they
// do not find, and end a stream with an item of a type that they do not know. Frozen on the wire:
//
//   vhost:    u32 count, each (u32 size, virtual host, u64 connections) | u32 count, each (u32 size, user, u64 connections, u64 channels)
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

    /// Connections of a virtual host.
    std::uint64_t of_vhost(ByteView name) const;
    OfUser of_user(ByteView name) const;

    Bytes encode() const;
    /// Nothing where it makes no sense.
    static std::optional<LimitCounts> decode(ByteView bytes);
};

/// In place of a consumer's name.
inline constexpr ByteView kLimitCounts = "limits";

}  // namespace lvt::broker
