// Describes the test kit to the rest of the broker.
#pragma once

#include "broker/config/feature.h"

namespace lvt::broker {

extern const Feature kKitFeature;
std::unique_ptr<Service> make_kit_service(NodeContext& node);

}  // namespace lvt::broker
