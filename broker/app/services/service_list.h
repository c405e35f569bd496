// Lists the services that a node can have.
#pragma once

#include "broker/service/service.h"

namespace lvt::broker {

struct ServiceKind {
    std::unique_ptr<Service> (*make)(NodeContext& node);
    /// The service calls CoreThread::add_inner_lane() this often.
    std::size_t inner_lanes = 0;
};

/// Returns the services of this build that the options ask for.
[[nodiscard]] std::vector<ServiceKind> wanted_services(const ApplicationOptions& options);

// Each of these is defined in the file of its service.
std::unique_ptr<Service> make_management_server(NodeContext& node);
std::unique_ptr<Service> make_prometheus_server(NodeContext& node);
std::unique_ptr<Service> make_sqs_server(NodeContext& node);
std::unique_ptr<Service> make_stomp_service(NodeContext& node);
std::unique_ptr<Service> make_link_service(NodeContext& node);
std::unique_ptr<Service> make_login_service(NodeContext& node);
std::unique_ptr<Service> make_mqtt_service(NodeContext& node);
std::unique_ptr<Service> make_kit_service(NodeContext& node);

}  // namespace lvt::broker
