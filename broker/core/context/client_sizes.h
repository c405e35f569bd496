// What a session's channels and consumers are charged in PinnedMemory. An MQTT session has no
// objects for them in its lane, so it pays only for those of the core.
#pragma once

#include "broker/core/api/mqtt_sessions.h"
#include "broker/core/context/pinned_memory.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

/// bench/mqtt_memory.py measures the memory of a whole subscriber.
inline constexpr std::uint64_t kMqttChannelBytes = 1024;
inline constexpr std::uint64_t kMqttConsumerBytes = 1024;
static_assert(sizeof(ChannelState) < kMqttChannelBytes && sizeof(Consumer) < kMqttConsumerBytes);

inline std::uint64_t channel_size(const SessionState& session) {
    return is_mqtt(session.protocol) ? kMqttChannelBytes : channel_size();
}

inline std::uint64_t consumer_size(const SessionState& session, const amqp::BasicConsume& method) {
    return is_mqtt(session.protocol) ? kMqttConsumerBytes
                                     : consumer_size(method.consumer_tag, method.arguments);
}

}  // namespace lvt::broker
