// Binds the listeners of STOMP or MQTT.
#pragma once

#include "broker/service/service.h"
#include "protocol/websocket/websocket_options.h"

namespace lvt::broker {

/// A listener that cannot be bound is only a warning, because its keys had no effect in earlier
/// versions. `name` is "stomp" or "mqtt". The path and the limit of `web` are taken from `ports`.
void listen_for_protocol(
    NodeContext& node, const ProtocolPorts& ports, const std::string& name,
    const SessionFactory& make_session, WebSocketOptions web);

}  // namespace lvt::broker
