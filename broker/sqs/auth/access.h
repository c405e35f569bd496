// Access: as which user a client of SQS acts. Keys belong to users; they are parameters of the virtual host (component "sqs-key").
#pragma once

#include "broker/core/topology/topology.h"
#include "broker/sqs/auth/signature.h"
#include "broker/sqs/wire/api_error.h"

#include <optional>
#include <set>

namespace lvt::sqs {

struct AccessKey {
    /// What clients name.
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
    /// Who a client of the machine itself is, whatever key it names.
    Bytes default_user = "guest";
    /// Clients of the machine itself need a key too.
    bool keys_only = false;
    /// A client of any machine that signs with an unknown key acts as the default user.
    bool accepts_any_key = false;
    /// Users that may log in from the machine itself only.
    std::set<Bytes> loopback_users;
};

/// Returns the user. `loopback` means a program on this machine, and `from_page` a web page in a
/// browser. A page always needs a known key and its signature.
[[nodiscard]] ApiResult<Bytes> user_of(
    const broker::Topology& topology, const AccessRules& rules,
    const std::optional<Signature>& signature, bool loopback, Milliseconds wall,
    bool from_page = false);

}  // namespace lvt::sqs
