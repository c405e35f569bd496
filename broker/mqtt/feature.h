// Describes MQTT to the rest of the broker.
#pragma once

#include "broker/config/feature.h"

namespace lvt::broker {

extern const Feature kMqttFeature;
std::unique_ptr<Service> make_mqtt_service(NodeContext& node);
std::span<const Endpoint> mqtt_endpoints();

}  // namespace lvt::broker
