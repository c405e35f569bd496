// Lists RabbitMQ's feature flags, which tools check before an upgrade. All of them are enabled.
#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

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
    {"classic_queue_type_delivery_support", "Deliveries of classic queues in mixed clusters"},
    {"detailed_queues_endpoint", "The route /api/queues/detailed", "", "rabbitmq_management"},
    {"direct_exchange_routing_v2", "Indexed routing of direct exchanges"},
    {"feature_flags_v2", "The second version of feature flags"},
    {"khepri_db", "Definitions are replicated by Raft"},
    {"listener_records_in_ets", "Listeners are recorded in memory"},
    {"message_containers", "One message format for all protocols"},
    {"message_containers_deaths_v2", "Detection of dead letter cycles"},
    {"quorum_queue_non_voters", "New replicas vote only after they have caught up"},
    {"restart_streams", "Restart of streams"},
    {"stream_filtering", "Filters of streams"},
    {"stream_sac_coordinator_unblock_group", "Unblocking of consumer groups of streams"},
    {"stream_single_active_consumer", "Single active consumer for streams"},
    {"stream_update_config_command", "Configuration changes of streams"},
    {"tracking_records_in_ets", "Connections and channels are tracked in memory"},
};

inline constexpr FeatureFlag kFeatureFlagsOfVersion4[] = {
    {"rabbit_exchange_type_local_random", "The exchange type x-local-random"},
    {"rabbitmq_4.0.0", "The features of RabbitMQ 4.0"},
    {"rabbitmq_4.1.0", "The features of RabbitMQ 4.1"},
    {"rabbitmq_4.2.0", "The features of RabbitMQ 4.2"},
};

/// Returns the flags of the RabbitMQ version that the broker reports, sorted by name.
inline std::vector<FeatureFlag> feature_flags(std::string_view version) {
    std::vector<FeatureFlag> flags(std::begin(kFeatureFlags), std::end(kFeatureFlags));
    if (!version.starts_with("3."))
        for (const FeatureFlag& one : kFeatureFlagsOfVersion4) flags.push_back(one);
    std::ranges::sort(flags, {}, &FeatureFlag::name);
    return flags;
}

}  // namespace lvt::broker
