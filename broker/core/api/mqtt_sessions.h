// What the core knows about MQTT connections. They may use tables (tables.h), change the expiry of
// their queues, and publish their will between a SessionFailed and their CloseSession.
#pragma once

#include "protocol/base/short_view.h"

namespace lvt::broker {

/// This client property replaces {client_id} in topic permissions.
inline constexpr ShortView kClientIdProperty = "client_id";

/// An MQTT connection may change x-expires of a queue with this prefix by declaring it again.
inline constexpr ByteView kSessionQueuePrefix = "mqtt-subscription-";

/// `protocol` is that of LoginRequest, such as "MQTT 5-0" or "Web MQTT 3-1-1".
inline bool is_mqtt(ByteView protocol) {
    return protocol.starts_with("MQTT") || protocol.starts_with("Web MQTT");
}

}  // namespace lvt::broker
