// Host is what an MQTT session needs from its node, beside the core.
#pragma once

#include "broker/core/api/effect.h"
#include "broker/core/api/turn.h"
#include "broker/mqtt/session/stored_will.h"

namespace lvt::broker::mqtt {

struct ClientAddress {
    LaneIndex lane = 0;
    SessionId session;

    bool operator==(const ClientAddress&) const = default;
};

/// What a host tells a session.
enum class Notice : std::uint8_t {
    /// No stored session of another user has the client ID.
    may_claim,
    /// A stored session or a connection of another user has the client ID.
    foreign_client_id,
    table_unavailable,
    admitted,
    /// Another connection claims the client ID.
    evicted,
    will_stored,
    will_not_stored,
    exchange_recreated,
    group_is_kept,
    /// No persistent session is a member of the shared subscription.
    group_is_abandoned,
};

/// Any lane's thread may call it. A key is that of a ClientName.
class Host {
public:
    /// The answer is `may_claim`, `foreign_client_id` or `table_unavailable`.
    virtual void check_user(Bytes key, ClientAddress client, Bytes user) = 0;
    /// The answer is `admitted`, `evicted` or `foreign_client_id`. Other nodes are not asked about a
    /// generated client ID.
    virtual void claim(Bytes key, ClientAddress client, Bytes user, bool is_generated) = 0;
    /// Ends the claim, and erases the client's stored will. If that is `waiting`, the record stays,
    /// and is published after the will's delay unless a newer connection has replaced it.
    virtual void release(Bytes key, ClientAddress client, std::optional<StoredWill> waiting) = 0;
    /// Replaces the will of an earlier connection. The answer is `will_stored` or `will_not_stored`.
    virtual void store_will(Bytes key, ClientAddress client, StoredWill will) = 0;
    /// Erases the will of an earlier connection, if there is one.
    virtual void cancel_will(Bytes key, ClientAddress client) = 0;
    /// The answer is `group_is_kept` or `group_is_abandoned`.
    virtual void check_group(Bytes key, ClientAddress client, Bytes filter) = 0;
    /// Returns true if the process has stood still for so long that a client may have turned to
    /// another node. Both times are monotonic.
    virtual bool has_paused(Milliseconds since, Milliseconds now) const = 0;
    /// Looks a name up in a global parameter that maps names to virtual hosts.
    virtual std::optional<Bytes> mapped_vhost(ByteView parameter, ByteView name) const = 0;
    virtual bool is_clustered() const = 0;

protected:
    ~Host() = default;
};

inline constexpr ByteView kVhostsByPort = "mqtt_port_to_vhost_mapping";
inline constexpr ByteView kVhostsByCertificate = "mqtt_default_vhosts";

/// A notice travels as a confirm of channel 0, which the core never sends.
inline LaneEffect effect_of(SessionId session, Notice notice) {
    return Confirm{session, ChannelId(0), false, static_cast<std::uint64_t>(notice), 0};
}

}  // namespace lvt::broker::mqtt
