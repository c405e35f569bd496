// LinkUri: one end of a shovel or federation link.
#pragma once

#include "broker/amqp_client/amqp_url.h"

#include <set>
#include <vector>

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
    /// A local end without a password may publish messages above max_message_size. No URI sets it.
    bool lifts_size_limit = false;
    /// This is the URI without credentials and query, for status, headers and the log.
    Bytes shown;
    /// These are the known keys of the query.
    std::vector<Bytes> query_keys;
    /// Names the unknown keys of the query, which are ignored. It may be empty.
    std::string warning;
    /// A direct end lacks the rights of these tags, whichever user it acts as.
    std::set<Bytes> withheld_tags;

    /// Returns whether the end logs in to this broker without a password.
    bool is_direct() const { return local && !has_password; }
};

/// Fails with `invalid`. The error never contains a password.
[[nodiscard]] Result<LinkUri> parse_link_uri(ByteView text);

/// Returns the response with which a direct end logs in (see direct_login.h).
[[nodiscard]] Bytes direct_response(const LinkUri& uri);

}  // namespace lvt::broker
