// Determines the user as which an SQS client acts. Access keys belong to users, and are stored as
// parameters of the virtual host (component "sqs-key").
#pragma once

#include "broker/core/topology/topology.h"
#include "broker/sqs/auth/signature.h"
#include "broker/sqs/wire/api_error.h"

#include <optional>
#include <set>

namespace lvt::sqs {

struct AccessKey {
    /// Clients name the key by this ID.
    Bytes id;
    Bytes secret;
    Bytes user;
};
[[nodiscard]] std::optional<AccessKey> find_access_key(
    const broker::Topology& topology, ByteView vhost, ByteView id);
[[nodiscard]] broker::MetadataCommand put_access_key(ByteView vhost, const AccessKey& key);
[[nodiscard]] broker::MetadataCommand delete_access_key(ByteView vhost, ByteView id);

struct AccessRules {
    Bytes vhost = "/";
    /// A client on this machine acts as this user, unless it names a known key.
    Bytes default_user = "guest";
    /// Clients on this machine need a key too.
    bool keys_only = false;
    /// A client of any machine that signs with an unknown key acts as the default user.
    bool accepts_any_key = false;
    /// These users may log in only from this machine.
    std::set<Bytes> loopback_users;
};

/// Returns the user. `loopback` means a program on this machine, and `from_page` a web page in a
/// browser. A page always needs a known key and its signature.
[[nodiscard]] ApiResult<Bytes> user_of(
    const broker::Topology& topology, const AccessRules& rules,
    const std::optional<Signature>& signature, bool loopback, Milliseconds wall,
    bool from_page = false);

}  // namespace lvt::sqs
