// DeprecatedUses: which clients of this node have used features that RabbitMQ 4.3 refuses.
#pragma once

#include "broker/config/rabbitmq_features.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <array>
#include <compare>
#include <cstdint>
#include <map>

namespace lvt::broker {

struct DeprecatedUses {
    /// All connections of one program on one host count as one client.
    struct Client {
        Bytes vhost;
        Bytes user;
        Bytes host;
        /// This is the client property `product`.
        Bytes product;

        auto operator<=>(const Client&) const = default;
    };
    struct Use {
        std::uint64_t count = 0;
        /// These are the wall clock time, connection name and queue or exchange of the latest use.
        Milliseconds last_at{0};
        Bytes connection_name;
        Bytes resource;
    };
    /// Beyond this many clients of a feature, a new one replaces the least recent one.
    static constexpr std::size_t kClientsMax = 100;

    /// The index is a DeprecatedFeature.
    std::array<std::map<Client, Use>, kDeprecatedFeatures.size()> clients;
};

}  // namespace lvt::broker
