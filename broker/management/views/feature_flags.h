// The feature flags of RabbitMQ 3.10, all of them on: tools ask for them before an upgrade.
#pragma once

#include <string_view>

namespace lvt::broker {

struct FeatureFlag {
    std::string_view name;
    std::string_view description;
    std::string_view guide = {};
    std::string_view provided_by = "rabbit";
};

inline constexpr std::string_view kManagementAgent = "rabbitmq_management_agent";

inline constexpr FeatureFlag kFeatureFlags[] = {
    {"classic_mirrored_queue_version", "Support setting version for classic mirrored queues"},
    {"drop_unroutable_metric",
     "Count unroutable publishes to be dropped in stats",
     "",
     kManagementAgent},
    {"empty_basic_get_metric",
     "Count AMQP `basic.get` on empty queues in stats",
     "",
     kManagementAgent},
    {"implicit_default_bindings",
     "Default bindings are now implicit, instead of being stored in the database"},
    {"maintenance_mode_status", "Maintenance mode status"},
    {"quorum_queue",
     "Support queues of type `quorum`",
     "https://www.rabbitmq.com/quorum-queues.html"},
    {"stream_queue", "Support queues of type `stream`", "https://www.rabbitmq.com/stream.html"},
    {"user_limits", "Configure connection and channel limits for a user"},
    {"virtual_host_metadata", "Virtual host metadata (description, tags, etc)"},
};

}  // namespace lvt::broker
