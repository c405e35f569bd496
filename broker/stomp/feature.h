// Describes STOMP to the rest of the broker.
#pragma once

#include "broker/config/feature.h"

namespace lvt::broker {

extern const Feature kStompFeature;
std::unique_ptr<Service> make_stomp_service(NodeContext& node);

}  // namespace lvt::broker
