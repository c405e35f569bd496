// What a session's channels and consumers are charged in PinnedMemory. A session without objects
// for them in its lane pays only for those of the core.
#pragma once

#include "broker/core/context/pinned_memory.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

/// bench/mqtt_memory.py measures the memory of a whole subscriber.
inline constexpr std::uint64_t kLightChannelBytes = 1024;
inline constexpr std::uint64_t kLightConsumerBytes = 1024;
static_assert(sizeof(ChannelState) < kLightChannelBytes && sizeof(Consumer) < kLightConsumerBytes);

inline std::uint64_t channel_size(const SessionState& session) {
    return session.traits.has_light_channels ? kLightChannelBytes : channel_size();
}

inline std::uint64_t consumer_size(const SessionState& session, const amqp::BasicConsume& method) {
    return session.traits.has_light_channels ? kLightConsumerBytes
                                             : consumer_size(method.consumer_tag, method.arguments);
}

}  // namespace lvt::broker
