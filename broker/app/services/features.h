// Describes the features whose folders lie below broker/service, and so cannot have a service.
#pragma once

#include "broker/config/feature.h"

namespace lvt::broker {

extern const Feature kHttpApiFeature;
extern const Feature kMetricsFeature;
extern const Feature kLinksFeature;
extern const Feature kDiscoveryFeature;

std::unique_ptr<Service> make_management_server(NodeContext& node);
std::unique_ptr<Service> make_prometheus_server(NodeContext& node);
std::unique_ptr<Service> make_link_service(NodeContext& node);

}  // namespace lvt::broker
