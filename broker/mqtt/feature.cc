#include "broker/mqtt/feature.h"

#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"
#include "broker/ctl/verb.h"
#include "broker/management/api/management_api.h"
#include "broker/mqtt/mqtt_config.h"
#include "broker/node/application_options.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

/// This is the largest size that the fixed header of a packet can express.
constexpr std::int64_t kMqttPacketMax = 268'435'455;

Expected take_session_expiry(const std::string& value, std::int64_t per_second, MqttConfig& out) {
    std::int64_t number = MqttConfig::kNeverExpires * per_second;
    Expected expected = means_no_limit(value) ? "" : parse_integer(value, 0, number, number);
    out.session_expiry_max_s = static_cast<std::uint32_t>((number + per_second - 1) / per_second);
    return expected;
}

Expected take_mqtt_queue_type(const std::string& value, MqttConfig& out) {
    out.uses_quorum_queues = value == "quorum";
    return out.uses_quorum_queues || value == "classic" ? "" : "classic or quorum";
}

Expected take_client_id_source(const std::string& value, MqttConfig& out) {
    out.client_id_is_subject = value == "distinguished_name";
    return out.client_id_is_subject ? "" : "distinguished_name";
}

#define TAKE(expression)                                                      \
    nullptr, [](Draft& draft, const std::string&, const std::string& value) { \
        MqttConfig& m = draft.config.change<MqttConfig>();                    \
        return expression;                                                    \
    }

const KeyRule kMqttKeyRules[] = {
    {"mqtt.vhost", TAKE(take_text(value, kNameMax, m.vhost))},
    {"mqtt.exchange", TAKE(take_text(value, kNameMax, m.exchange))},
    {"mqtt.allow_anonymous", TAKE(parse_boolean(value, m.allows_anonymous))},
    {"mqtt.ignore_colons_in_username", TAKE(parse_boolean(value, m.ignores_colons))},
    {"mqtt.default_user", TAKE(take_text(value, kNameMax, m.default_user.emplace()))},
    {"mqtt.default_pass",
     TAKE(take_text(value, kPathMax, m.default_password.emplace())),
     Group::none,
     true},
    {"mqtt.ssl_cert_login", TAKE(parse_boolean(value, m.certificate_login))},
    {"mqtt.ssl_cert_client_id_from", TAKE(take_client_id_source(value, m))},
    {"mqtt.disconnect_on_unauthorized", TAKE(parse_boolean(value, m.disconnects_unauthorized))},
    {"mqtt.login_timeout", TAKE(parse_timeout(value, m.login_timeout.emplace()))},
    {"mqtt.prefetch", TAKE(take_integer(value, 0, UINT16_MAX, m.prefetch))},
    {"mqtt.mailbox_soft_limit", TAKE(take_integer(value, 0, UINT32_MAX, m.qos0_backlog_max))},
    {"mqtt.topic_alias_maximum", TAKE(take_integer(value, 0, UINT16_MAX, m.topic_aliases_max))},
    {"mqtt.max_session_expiry_interval_seconds", TAKE(take_session_expiry(value, 1, m))},
    {"mqtt.subscription_ttl", TAKE(take_session_expiry(value, 1000, m))},
    {"mqtt.max_packet_size_unauthenticated",
     TAKE(take_integer(value, 1, kMqttPacketMax, m.connect_bytes_max))},
    {"mqtt.max_packet_size_authenticated",
     TAKE(take_integer(value, 1, kMqttPacketMax, m.packet_bytes_max))},
    {"mqtt.durable_queue_type", TAKE(take_mqtt_queue_type(value, m))},
    {"mqtt.sparkplug", TAKE(parse_boolean(value, m.sparkplug))},
};

#undef TAKE

Result<std::vector<Setting>> mqtt_defaults(const Config& config) {
    if (config.protocol("mqtt").listeners.empty()) return std::vector<Setting>{};
    const auto& m = config.of<MqttConfig>();
    const auto row = [](std::string_view key, const auto& value) {
        return Setting{fmt::format("mqtt.{}", key), fmt::to_string(value), "default"};
    };
    std::vector rows{
        row("vhost", m.vhost),
        row("exchange", m.exchange),
        row("allow_anonymous", m.allows_anonymous),
        row("ignore_colons_in_username", m.ignores_colons),
        row("ssl_cert_login", m.certificate_login),
        row("disconnect_on_unauthorized", m.disconnects_unauthorized),
        row("prefetch", m.prefetch),
        row("mailbox_soft_limit", m.qos0_backlog_max),
        row("topic_alias_maximum", m.topic_aliases_max),
        row("max_packet_size_unauthenticated", m.connect_bytes_max),
        row("max_packet_size_authenticated", m.packet_bytes_max),
        row("durable_queue_type", m.uses_quorum_queues ? "quorum" : "classic"),
        row("sparkplug", m.sparkplug)};
    // The key subscription_ttl sets this value too, and then it is no default.
    if (m.session_expiry_max_s == MqttConfig().session_expiry_max_s)
        rows.push_back(row("max_session_expiry_interval_seconds", "infinity"));
    return rows;
}

constexpr BuiltInPlugin kMqttPlugins[] = {
    {"rabbitmq_mqtt", {}, true}, {"rabbitmq_web_mqtt", "rabbitmq_mqtt", true}};

constexpr RenamedTerm kMqttTerms[] = {
    {"rabbitmq_mqtt.", "mqtt."},
    {"rabbitmq_mqtt.tcp_listeners", "mqtt.listeners.tcp"},
    {"rabbitmq_mqtt.ssl_listeners", "mqtt.listeners.ssl"},
    {"rabbitmq_web_mqtt.", "web_mqtt."},
    {"rabbitmq_web_mqtt.tcp_config", "web_mqtt.tcp"},
    {"rabbitmq_web_mqtt.ssl_config", "web_mqtt.ssl"},
    {"rabbitmq_web_mqtt.strict_transport_security", "web_mqtt.hsts.policy"},
};

constexpr std::string_view kMqttColumns =
    "client_id conn_name connection connection_state user vhost protocol auth_mechanism host port "
    "peer_host peer_port ssl ssl_protocol ssl_cipher timeout recv_oct send_oct connected_at";

constexpr CtlVerb kMqttVerbs[] = {
    {{"list_mqtt_connections",
      "[--verbose] [--no-table-headers] [<column> ...]",
      0,
      kAnyNumber,
      "verbose"},
     {VerbGroup::clients, "Lists MQTT connections", "client_id"},
     "Listing MQTT connections ...",
     {.run = [](VerbContext& context) { return list_connections_of(context, "MQTT"); },
      .columns = kMqttColumns,
      .columns_shown = 2}},
    {{"list_web_mqtt_connections",
      "[--verbose] [--no-table-headers] [<column> ...]",
      0,
      kAnyNumber,
      "verbose"},
     {VerbGroup::clients, "Lists Web MQTT connections", "client_id"},
     "Listing Web MQTT connections ...",
     {.run = [](VerbContext& context) { return list_connections_of(context, "Web MQTT"); },
      .columns = kMqttColumns,
      .columns_shown = 2}},
};

}  // namespace

constinit const Feature kMqttFeature{
    .name = "mqtt",
    .title = "MQTT",
    .option = "LEVERET_MQTT",
    .plugins = kMqttPlugins,
    .protocol = DefaultPorts{1883, 15675},
    .key_rules = [] { return std::span<const KeyRule>(kMqttKeyRules); },
    .terms = kMqttTerms,
    .finish_config = mqtt_defaults,
    .verbs = [] { return std::span<const CtlVerb>(kMqttVerbs); },
#if !defined(LEVERET_WITHOUT_MQTT) && !defined(LEVERET_WITHOUT_HTTP_API)
    .routes = [] { return std::vector{mqtt_endpoints()}; },
#endif
    // A member answers the claims of client IDs that others make, even without a port of its own.
    .is_wanted =
        [](const ApplicationOptions& options) {
            return !options.config.protocol("mqtt").listeners.empty() ||
                   wants_cluster(options.config) || options.load_config;
        },
#ifndef LEVERET_WITHOUT_MQTT
    .make_service = make_mqtt_service,
    .inner_lanes = 1,
#endif
};

}  // namespace lvt::broker
