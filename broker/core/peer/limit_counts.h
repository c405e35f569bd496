// LimitCounts: the numbers of connections and channels on one node, for the users and virtual hosts
// that have limits. Nodes exchange them, because limits apply to the whole cluster.
#pragma once

#include "protocol/base/bytes.h"

#include <cstdint>
#include <map>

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
    std::uint64_t of_vhost(ByteView name) const {
        const auto found = vhosts.find(name);
        return found == vhosts.end() ? 0 : found->second;
    }
    OfUser of_user(ByteView name) const {
        const auto found = users.find(name);
        return found == users.end() ? OfUser{} : found->second;
    }
};

}  // namespace lvt::broker
