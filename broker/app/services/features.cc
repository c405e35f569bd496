#include "broker/app/services/features.h"

#include "broker/app/routes/node_operations.h"
#include "broker/config/keys/key_rules.h"
#include "broker/management/api/oauth_login.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/node/application_options.h"

namespace lvt::broker {
namespace {

constexpr BuiltInPlugin kHttpApiPlugins[] = {
    {"rabbitmq_management", "rabbitmq_management_agent"},
    {"rabbitmq_management_agent", "rabbitmq_web_dispatch"},
    {"rabbitmq_web_dispatch"},
};

constexpr BuiltInPlugin kMetricsPlugins[] = {{"rabbitmq_prometheus", "rabbitmq_management_agent"}};

constexpr BuiltInPlugin kLinkPlugins[] = {
    {"rabbitmq_exchange_federation", "rabbitmq_federation_common"},
    {"rabbitmq_federation"},
    {"rabbitmq_federation_common"},
    {"rabbitmq_federation_management", "rabbitmq_federation"},
    {"rabbitmq_federation_prometheus", "rabbitmq_federation"},
    {"rabbitmq_queue_federation", "rabbitmq_federation_common"},
    {"rabbitmq_shovel"},
    {"rabbitmq_shovel_management", "rabbitmq_shovel"},
    {"rabbitmq_shovel_prometheus", "rabbitmq_shovel"},
};

constexpr std::string_view kDiscoveryCommon = "rabbitmq_peer_discovery_common";
constexpr BuiltInPlugin kDiscoveryPlugins[] = {
    {"autocluster"},
    {"rabbitmq_peer_discovery_aws", kDiscoveryCommon},
    {kDiscoveryCommon},
    {"rabbitmq_peer_discovery_consul", kDiscoveryCommon},
    {"rabbitmq_peer_discovery_etcd", kDiscoveryCommon},
    {"rabbitmq_peer_discovery_k8s", kDiscoveryCommon},
};

#ifndef LEVERET_WITHOUT_HTTP_API
Result<void> check_web_page_login(Config& config) {
    bool is_wanted = false;
    for (const auto& [key, setting] : config.logins.settings) {
        const bool is_switch = key == "management.oauth_enabled";
        const bool is_flag = is_switch || key == "management.oauth_disable_basic_auth" ||
                             (key.starts_with("management.") && key.ends_with(".disabled"));
        bool value = false;
        if (is_flag && !parse_boolean(setting.value, value).empty())
            return Error{ErrorKind::invalid, key + ": expected true or false"};
        is_wanted = is_wanted || (is_switch && value);
    }
    const OAuthLogin login = oauth_login_of(config.logins);
    if (is_wanted && login.json.empty() && !login.warnings.empty())
        return Error{ErrorKind::invalid, "management.oauth_enabled: " + login.warnings.front()};
    config.warnings.insert(config.warnings.end(), login.warnings.begin(), login.warnings.end());
    return {};
}
#endif

}  // namespace

// Without a port, the HTTP API still serves the control socket and other members.
constinit const Feature kHttpApiFeature{
    .name = "management",
    .title = "HTTP API",
    .option = "LEVERET_HTTP_API",
    .plugins = kHttpApiPlugins,
    .key_rules = management_key_rules,
#ifndef LEVERET_WITHOUT_HTTP_API
    .compile_config = check_web_page_login,
#endif
    .socket_routes = socket_routes,
    .routes =
        [] {
            std::vector<std::span<const Endpoint>> routes = all_endpoints();
            routes.insert(routes.begin(), replica_routes());
            return routes;
        },
    .make_service = make_management_server,
    .inner_lanes = 1,
};

constinit const Feature kMetricsFeature{
    .name = "prometheus",
    .title = "metrics",
    .option = "LEVERET_METRICS",
    .plugins = kMetricsPlugins,
    .key_rules = prometheus_key_rules,
    .is_wanted =
        [](const ApplicationOptions& options) { return options.config.prometheus.is_served(); },
#ifndef LEVERET_WITHOUT_METRICS
    .make_service = make_prometheus_server,
#endif
};

// In a build without links, the service only warns about the stored ones.
constinit const Feature kLinksFeature{
    .name = "links",
    .title = "shovels and no federation",
    .option = "LEVERET_LINKS",
    .plugins = kLinkPlugins,
#ifndef LEVERET_WITHOUT_LINKS
    .routes = [] { return std::vector{link_endpoints()}; },
#endif
    .make_service = make_link_service,
};

constinit const Feature kDiscoveryFeature{
    .name = "cluster_formation",
    .title = "cluster discovery but classic_config",
    .option = "LEVERET_DISCOVERY",
    .plugins = kDiscoveryPlugins,
};

}  // namespace lvt::broker
