// Grants: the permissions that the scopes of an OAuth 2 token give.
#pragma once

#include "protocol/base/bytes.h"

#include <optional>
#include <vector>

namespace lvt::broker {

/// Each field is a percent-encoded pattern for a whole name. In it, `*` stands for any string, and
/// `{vhost}` for the name of the virtual host.
struct Grant {
    Bytes vhost;
    Bytes name;
    /// Without it, the grant allows no routing key of a topic exchange.
    std::optional<Bytes> routing_key;
};

struct Grants {
    std::vector<Grant> configure;
    std::vector<Grant> write;
    std::vector<Grant> read;

    /// Any permission in a virtual host gives access to it.
    bool opens(ByteView vhost) const;
};

/// Returns whether one of the grants covers the queue or exchange, and the routing key if given.
bool is_granted(
    const std::vector<Grant>& grants, ByteView vhost, ByteView name,
    std::optional<ByteView> routing_key = std::nullopt);

}  // namespace lvt::broker
