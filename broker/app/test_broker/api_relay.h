// Relays a call of the test kit's protocol to the HTTP API of a node, over a socket pair. So the
// API's own limits apply, and a node that goes down just closes the socket.
#pragma once

#include "broker/app/test_broker/test_nodes.h"
#include "protocol/http/message.h"

#include <optional>
#include <string_view>

namespace lvt::broker {

/// Returns Verb::other for any name but GET, HEAD, PUT, POST, DELETE and OPTIONS.
[[nodiscard]] http::Verb verb_named(std::string_view name);

/// Blocks. Returns nothing if no node runs, or if the node stops before it replies. Requires a verb
/// with a name, and a target without spaces and control characters.
[[nodiscard]] std::optional<http::Response> relay_to_api(
    TestNodes& nodes, const http::Request& request);

}  // namespace lvt::broker
