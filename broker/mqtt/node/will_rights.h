// WillRights decides whether a stored will may be published when it is due.
//
// The broker's own permissions can be checked by any node at any time. A login backend answers only
// with the credentials of the client, which are never stored. So it is asked by the process that
// had the connection, and its last grant counts anywhere else.
#pragma once

#include "broker/auth/access.h"
#include "broker/mqtt/mapping/names.h"
#include "broker/mqtt/node/service_parts.h"

namespace lvt::broker::mqtt {

class WillRights {
public:
    explicit WillRights(ServiceParts& parts) : parts_(parts) {}

    /// Returns the will with StoredWill::follows_permissions set. Requires a live session.
    StoredWill on_connect(const ClientName& name, const ClientAddress& client, StoredWill will);
    /// Does the same for the will of that connection, if it is to wait in its record.
    std::optional<StoredWill> on_end(
        const ClientName& name, const ClientAddress& client, std::optional<StoredWill> waiting);
    /// `done` may be called at once. Requires a topic that has a routing key.
    void check(
        const ClientName& name, const StoredWill& will, const std::function<void(bool)>& done);
    void on_tick();

private:
    struct Author {
        ClientAddress client;
        bool follows_permissions = false;
        /// It is null unless a login backend decides.
        std::shared_ptr<AccessDecider> decider;
    };
    /// The author of a will that waits is kept until this time of the message clock.
    struct Ended {
        Bytes user;
        std::shared_ptr<AccessDecider> decider;
        std::uint64_t until_ms = 0;
    };

    bool has_permissions(const ClientName& name, const StoredWill& will) const;

    ServiceParts& parts_;
    /// Both have the key of a ClientName.
    std::multimap<Bytes, Author> connected_;
    std::map<Bytes, Ended> ended_;
};

}  // namespace lvt::broker::mqtt
