#include "broker/config/keys/optional_parts.h"

#include "protocol/base/assert.h"

#include <fmt/format.h>

#include <algorithm>

// The build sets this to the options that are off, separated by spaces.
#ifndef LEVERET_LEFT_OUT
#define LEVERET_LEFT_OUT ""
#endif

namespace lvt::broker {
namespace {

constexpr BuiltInPlugin kHttpApiPlugins[] = {
    {"rabbitmq_management", "rabbitmq_management_agent"},
    {"rabbitmq_management_agent", "rabbitmq_web_dispatch"},
    {"rabbitmq_web_dispatch"},
};

constexpr BuiltInPlugin kMetricsPlugins[] = {{"rabbitmq_prometheus", "rabbitmq_management_agent"}};

constexpr BuiltInPlugin kStompPlugins[] = {
    {"rabbitmq_stomp", {}, true}, {"rabbitmq_web_stomp", "rabbitmq_stomp", true}};
constexpr BuiltInPlugin kMqttPlugins[] = {
    {"rabbitmq_mqtt", {}, true}, {"rabbitmq_web_mqtt", "rabbitmq_mqtt", true}};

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

constexpr BuiltInPlugin kLoginPlugins[] = {
    {"rabbitmq_auth_backend_cache", {}, true},
    {"rabbitmq_auth_backend_http", {}, true},
    {"rabbitmq_auth_backend_oauth2", {}, true}};
constexpr BuiltInPlugin kLdapPlugins[] = {{"rabbitmq_auth_backend_ldap", {}, true}};

bool is_left_out(std::string_view option) {
    const std::string_view left_out = " " LEVERET_LEFT_OUT " ";
    return left_out.find(fmt::format(" {} ", option)) != std::string_view::npos;
}

template <class Section>
std::vector<ConfiguredPort> http_ports(const std::string& keys, const Section& section) {
    std::vector<ConfiguredPort> ports;
    if (section.listener) ports.push_back({keys + ".tcp.port", *section.listener});
    if (section.tls_listener) ports.push_back({keys + ".ssl.port", *section.tls_listener});
    return ports;
}

std::vector<ConfiguredPort> protocol_ports(const ProtocolPorts& protocol) {
    std::vector<ConfiguredPort> ports;
    for (const ProtocolListener& one : protocol.listeners) ports.push_back({one.key, one.address});
    return ports;
}

constexpr OptionalPart kOptionalParts[] = {
    {"LEVERET_HTTP_API",
     "HTTP API",
     kHttpApiPlugins,
     management_key_rules,
     [](const Config& config) { return http_ports("management", config.management); }},
    {"LEVERET_METRICS",
     "metrics",
     kMetricsPlugins,
     prometheus_key_rules,
     [](const Config& config) { return http_ports("prometheus", config.prometheus); }},
    {"LEVERET_SQS",
     "SQS API",
     {},
     sqs_key_rules,
     [](const Config& config) { return http_ports("sqs", config.sqs); }},
    {"LEVERET_STOMP",
     "STOMP",
     kStompPlugins,
     stomp_key_rules,
     [](const Config& config) { return protocol_ports(config.stomp_ports); }},
    {"LEVERET_MQTT",
     "MQTT",
     kMqttPlugins,
     mqtt_key_rules,
     [](const Config& config) { return protocol_ports(config.mqtt_ports); }},
    {"LEVERET_LINKS", "shovels and no federation", kLinkPlugins},
    {"LEVERET_DISCOVERY", "cluster discovery but classic_config", kDiscoveryPlugins},
    {"LEVERET_LOGINS", "external login backends", kLoginPlugins},
    {"LEVERET_LDAP", "LDAP backend", kLdapPlugins},
    {"LEVERET_KIT", "test kit"},
};

}  // namespace

bool OptionalPart::is_built() const { return !is_left_out(option); }

std::span<const OptionalPart> optional_parts() { return kOptionalParts; }

std::string missing_part(std::string_view option) {
    const auto* const part = std::ranges::find(kOptionalParts, option, &OptionalPart::option);
    ASSERT(part != std::end(kOptionalParts));
    return fmt::format("this broker has no {}: it was built with {}=OFF", part->what, option);
}

std::string discovery_hint(std::string_view key) {
    if (!key.starts_with("cluster_formation.") || !is_left_out("LEVERET_DISCOVERY")) return {};
    return fmt::format(" ({})", missing_part("LEVERET_DISCOVERY"));
}

Result<void> check_optional_parts(const Config& config) {
    for (const OptionalPart& part : kOptionalParts) {
        if (!part.ports || part.is_built()) continue;
        if (const std::vector<ConfiguredPort> ports = part.ports(config); !ports.empty())
            return Error{ErrorKind::invalid, ports.front().key + ": " + missing_part(part.option)};
    }
    return {};
}

}  // namespace lvt::broker
