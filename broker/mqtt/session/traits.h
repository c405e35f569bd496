// What an MQTT session tells the core about itself.
#pragma once

#include "broker/core/api/protocol_traits.h"

namespace lvt::broker::mqtt {

inline constexpr ProtocolTraits kMqttTraits{
    .family = "mqtt",
    .uses_tables = true,
    .changes_expiry = true,
    .subscribes_to_topics = true,
    .binds_exact_keys = true,
    .has_will = true,
    .resends_publishes = true,
    .chooses_prefetch = true,
    .has_light_channels = true};

}  // namespace lvt::broker::mqtt
