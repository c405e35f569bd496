// WebSocketOptions says how a protocol travels over WebSocket.
#pragma once

#include "protocol/base/bytes.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace lvt {

struct WebSocketOptions {
    /// The first one that the client offers is chosen.
    std::vector<Bytes> subprotocols;
    bool requires_subprotocol = false;
    /// Otherwise a text message closes the connection with 1003.
    bool accepts_text = true;
    /// A message that is valid UTF-8 is sent as text. This requires `message_size`.
    bool sends_text = false;
    /// Returns the size of the protocol's first frame, which becomes one WebSocket message. It gets
    /// OutputBuffer::view(). If it is null, the output is cut into messages anywhere.
    std::size_t (*message_size)(ByteView output) = nullptr;
    Bytes path = "/ws";
    std::optional<std::uint32_t> connections_max = std::nullopt;
};

}  // namespace lvt
