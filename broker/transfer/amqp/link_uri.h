// LinkUri: one end of a shovel or federation link.
#pragma once

#include "broker/client/amqp_url.h"

namespace lvt::broker {

struct LinkUri {
    AmqpUrl url;
    /// The URI has no host, so it means this broker.
    bool local = false;
    /// Without a user, a local end may do everything in its virtual host.
    bool has_user = false;
    /// A local end acts as its user without a password, unless it names one.
    bool has_password = false;
    /// Without a path, `url.virtual_host` is "/".
    bool has_vhost = false;
    /// This is the URI without credentials and query, for status, headers and the log.
    Bytes shown;
};

/// Fails with `invalid`. The error never contains a password.
[[nodiscard]] Result<LinkUri> parse_link_uri(ByteView text);

}  // namespace lvt::broker
