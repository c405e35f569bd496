// The endpoints of the HTTP API, by controller.
#pragma once

#include "broker/management/api/management_api.h"

#include <span>
#include <vector>

namespace lvt::broker {

std::span<const Endpoint> binding_endpoints();
std::span<const Endpoint> definition_endpoints();
std::span<const Endpoint> deprecated_endpoints();
std::span<const Endpoint> exchange_endpoints();
std::span<const Endpoint> global_parameter_endpoints();
std::span<const Endpoint> health_endpoints();
std::span<const Endpoint> link_endpoints();
std::span<const Endpoint> log_endpoints();
std::span<const Endpoint> node_endpoints();
std::span<const Endpoint> permission_endpoints();
std::span<const Endpoint> policy_endpoints();
std::span<const Endpoint> queue_endpoints();
std::span<const Endpoint> message_endpoints();
std::span<const Endpoint> session_endpoints();
std::span<const Endpoint> user_endpoints();
std::span<const Endpoint> vhost_endpoints();

/// Returns the endpoints that belong to no other service, for ManagementApi.
inline std::vector<std::span<const Endpoint>> all_endpoints() {
    return {
        node_endpoints(),
        health_endpoints(),
        deprecated_endpoints(),
        log_endpoints(),
        queue_endpoints(),
        message_endpoints(),
        exchange_endpoints(),
        binding_endpoints(),
        session_endpoints(),
        vhost_endpoints(),
        user_endpoints(),
        permission_endpoints(),
        policy_endpoints(),
        global_parameter_endpoints(),
        definition_endpoints()};
}

}  // namespace lvt::broker
