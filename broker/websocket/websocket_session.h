// Carries any ProtocolSession over WebSocket.
//
// Beast only parses the upgrade. Its stream owns the socket and completes operations through
// handlers, whereas a session has no socket: the lane reads for it, and does its TLS.
#pragma once

#include "broker/session/protocol_session.h"
#include "protocol/websocket/websocket_options.h"

#include <functional>

namespace lvt::broker {

using MakeSession = std::function<std::unique_ptr<ProtocolSession>(SessionParts)>;

/// Returns a function whose sessions answer the upgrade, and then create the inner session. Its
/// copies share the count for WebSocketOptions::connections_max. Any thread may call it.
[[nodiscard]] MakeSession over_websocket(WebSocketOptions options, MakeSession make_inner);

}  // namespace lvt::broker
