// Determines the user as which an SQS client acts. Access keys belong to users, and are stored as
// parameters of the virtual host (component "sqs-key").
#pragma once

#include "broker/auth/public_password.h"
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
    /// A client without a known key acts as this user, if it is admitted.
    Bytes default_user = "guest";
    /// Clients on this machine need a key, whatever the default user's password is.
    bool keys_only = false;
    /// A client of any machine that signs with an unknown key acts as the default user.
    bool accepts_any_key = false;
    /// These users may log in only from this machine.
    std::set<Bytes> loopback_users;
};

/// Describes where a request comes from.
struct Origin {
    /// The client is a program on this machine.
    bool loopback = false;
    /// The client is a web page in a browser, which always needs a known key.
    bool is_page = false;
};

/// Only the core's thread may use it.
class Access {
public:
    /// `topology` must outlive it.
    Access(const broker::Topology& topology, AccessRules rules)
        : topology_(topology), rules_(std::move(rules)) {}

    /// Returns the user. A known key always needs its signature.
    [[nodiscard]] ApiResult<Bytes> user_of(
        const std::optional<Signature>& signature, Origin origin, Milliseconds wall);
    /// Returns false if the request will be refused whatever its body is.
    [[nodiscard]] bool may_admit(const std::optional<Signature>& signature, Origin origin);

private:
    std::optional<AccessKey> key_of(const std::optional<Signature>& signature) const;
    /// A local client needs no key while it could also log in over AMQP without knowing a secret.
    bool admits_without_key(bool is_signed, Origin origin);

    const broker::Topology& topology_;
    const AccessRules rules_;
    broker::PublicPasswordCheck public_password_;
};

}  // namespace lvt::sqs
