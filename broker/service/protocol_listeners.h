// Binds the listeners of a protocol.
#pragma once

#include "broker/service/service.h"
#include "protocol/websocket/websocket_options.h"

namespace lvt::broker {

/// A listener that cannot be bound is only a warning, because its keys had no effect in earlier
/// versions. `name` is the feature's. The path and the limit of `web` come from the configuration.
void listen_for_protocol(
    NodeContext& node, const std::string& name, const SessionFactory& make_session,
    WebSocketOptions web);

}  // namespace lvt::broker
