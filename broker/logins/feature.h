// Describes the external login backends to the rest of the broker.
#pragma once

#include "broker/config/feature.h"

namespace lvt::broker {

extern const Feature kLoginsFeature;
extern const Feature kLdapFeature;
std::unique_ptr<Service> make_login_service(NodeContext& node);
std::vector<std::span<const Endpoint>> login_socket_routes();

}  // namespace lvt::broker
