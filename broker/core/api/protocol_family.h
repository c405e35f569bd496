// Groups the protocol names of LoginRequest, which include a version and the transport.
#pragma once

#include "protocol/base/bytes.h"

namespace lvt::broker {

/// Returns "amqp", "stomp" or "mqtt", and an empty string for any other protocol.
inline ByteView protocol_family(ByteView name) {
    if (name.starts_with("Web ")) name.remove_prefix(4);
    if (name.starts_with("STOMP")) return "stomp";
    if (name.starts_with("MQTT")) return "mqtt";
    return name.starts_with("AMQP") ? "amqp" : "";
}

}  // namespace lvt::broker
