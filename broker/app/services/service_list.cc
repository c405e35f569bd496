#include "broker/app/services/service_list.h"

namespace lvt::broker {

std::vector<ServiceKind> wanted_services([[maybe_unused]] const ApplicationOptions& options) {
    std::vector<ServiceKind> all;
#ifndef LEVERET_WITHOUT_LOGINS
    all.push_back({make_login_service});
#endif
#ifndef LEVERET_WITHOUT_HTTP_API
    // Without a port, the HTTP API still serves the control socket and other members.
    all.push_back({make_management_server, 1});
#endif
#ifndef LEVERET_WITHOUT_METRICS
    if (options.config.prometheus.is_served()) all.push_back({make_prometheus_server});
#endif
#ifndef LEVERET_WITHOUT_SQS
    // A member handles the SQS requests that others forward, even without a port of its own.
    if (options.config.sqs.is_served() || wants_cluster(options.config))
        all.push_back({make_sqs_server, 1});
#endif
    all.push_back({make_link_service});
#ifndef LEVERET_WITHOUT_MQTT
    // A member answers the claims of client IDs that others make, even without a port of its own.
    if (!options.config.mqtt_ports.listeners.empty() || wants_cluster(options.config))
        all.push_back({make_mqtt_service});
#endif
#ifndef LEVERET_WITHOUT_STOMP
    if (!options.config.stomp_ports.listeners.empty()) all.push_back({make_stomp_service});
#endif
#ifndef LEVERET_WITHOUT_KIT
    // The kit comes last, because it observes the others.
    if (options.kit) all.push_back({make_kit_service});
#endif
    return all;
}

}  // namespace lvt::broker
