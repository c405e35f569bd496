// Host is what an MQTT session needs from its node, beside the core.
#pragma once

#include "broker/core/api/effect.h"
#include "broker/mqtt/client_registry.h"

namespace lvt::broker::mqtt {

/// Any lane's thread may call it.
class Host {
public:
    /// Claims a key in the ClientRegistry, which answers with the effects below. Other nodes are
    /// not asked about a generated client ID.
    virtual void claim(Bytes key, ClientAddress client, bool is_generated) = 0;
    virtual void release(Bytes key, ClientAddress client) = 0;
    /// Looks a name up in a global parameter that maps names to virtual hosts.
    virtual std::optional<Bytes> mapped_vhost(ByteView parameter, ByteView name) const = 0;
    virtual bool is_clustered() const = 0;

protected:
    ~Host() = default;
};

inline constexpr ByteView kVhostsByPort = "mqtt_port_to_vhost_mapping";
inline constexpr ByteView kVhostsByCertificate = "mqtt_default_vhosts";

/// The core sends neither of these two effects to an MQTT session.
inline LaneEffect admission_of(SessionId session) {
    return Reply{session, ChannelId(0), std::make_unique<amqp::Method>(amqp::ConnectionOpenOk{})};
}
inline LaneEffect eviction_of(SessionId session) {
    return Reply{session, ChannelId(0), std::make_unique<amqp::Method>(amqp::ConnectionClose{})};
}

}  // namespace lvt::broker::mqtt
