// Answers the HTTP request with which a WebSocket connection starts (RFC 6455, section 4.2).
#pragma once

#include "protocol/websocket/websocket_options.h"

namespace lvt::websocket {

struct Upgrade {
    /// It is empty if the connection is upgraded, and otherwise a reason for the log.
    Bytes refusal;
    Bytes response;
    /// This is the value of the Authorization header.
    Bytes authorization = {};
    /// A proxy has forwarded the request, or a browser connects for a page that does not come from
    /// its own host.
    bool is_remote = false;
};

/// `head` is the request up to and including its empty line. Extensions are declined.
[[nodiscard]] Upgrade answer_upgrade(ByteView head, const WebSocketOptions& options);
/// `status` has the form "400 Bad Request".
[[nodiscard]] Upgrade refuse_upgrade(ByteView status, Bytes reason);

}  // namespace lvt::websocket
