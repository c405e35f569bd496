// The keys that choose between the behaviours of RabbitMQ 3.13, 4.2 and 4.3.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"

#include <fmt/format.h>

#include <fstream>
#include <vector>

namespace lvt::broker {
namespace {

constexpr std::string_view kCompatibilityKey = "rabbitmq_compatibility";

Expected take_compatibility(const std::string& value, Compatibility& out) {
    std::size_t choice = 0;
    Expected expected = parse_choice(value, {"3.13", "4.2"}, choice);
    if (expected.empty()) out = choice == 0 ? Compatibility() : Compatibility::rabbitmq_4_2();
    return expected;
}

Expected take_consumer_timeout(const std::string& value, Milliseconds& out) {
    // Users of RabbitMQ set years to turn the timeout off, so the range is wider than usual.
    constexpr std::int64_t kCenturyMs = 3'153'600'000'000;
    std::int64_t number = 0;
    Expected expected =
        means_no_limit(value) ? Expected() : parse_integer(value, 0, INT64_MAX, number);
    if (expected.empty()) out = Milliseconds(number > kCenturyMs ? 0 : number);
    return expected;
}

Expected take_default_queue_type(const std::string& value, Config& config) {
    config.features.quorum_by_default = value == "quorum" || value == "rabbit_quorum_queue";
    config.features.stream_by_default = value == "stream" || value == "rabbit_stream_queue";
    if (config.features.quorum_by_default || config.features.stream_by_default) return {};
    if (value == "classic" || value == "rabbit_classic_queue") return {};
    return "classic, quorum or stream";
}

Expected take_permit(Draft& draft, const std::string& name, const std::string& value) {
    bool permitted = true;
    Expected expected = parse_boolean(value, permitted);
    std::set<DeprecatedFeature>& denied = draft.config.features.denied;
    for (const DeprecatedFeatureInfo& one : kDeprecatedFeatures) {
        if (one.name != name || !expected.empty()) continue;
        if (permitted)
            denied.erase(one.feature);
        else
            denied.insert(one.feature);
    }
    return expected;
}

Expected take_link_tls(Draft& draft, const std::string& name, const std::string& value) {
    std::size_t number = 0;
    Expected expected = take_text(value, kPathMax, draft.config.features.link_tls_options[name]);
    if (name == "verify") return parse_choice(value, {"verify_peer", "verify_none"}, number);
    if (name == "depth") return take_integer(value, 0, UINT8_MAX, number);
    return name.ends_with("file") && !std::ifstream(value) ? "a readable file" : expected;
}

#define TAKE(expression) \
    [](Draft& d, const std::string&, const std::string& value) -> Expected { return expression; }

const KeyRule kCompatibilityKeyRules[] = {
    {kCompatibilityKey, "3.13", TAKE(take_compatibility(value, d.config.compatibility))},
    {"consumer_timeout", nullptr, TAKE(take_consumer_timeout(value, d.config.consumer_timeout))},
    {"default_queue_type", "classic", TAKE(take_default_queue_type(value, d.config))},
    {"quorum_queue.property_equivalence.relaxed_checks_on_redeclaration",
     "false",
     TAKE(parse_boolean(value, d.config.features.relaxed_redeclaration))},
    {"deprecated_features.permit.transient_nonexcl_queues", "true", take_permit},
    {"deprecated_features.permit.global_qos", "true", take_permit},
    {"deprecated_features.permit.queue_master_locator", "true", take_permit},
    {"deprecated_features.permit.classic_queue_version_1", "true", take_permit},
    {"deprecated_features.permit.many_topic_wildcards", "true", take_permit},
    {"shovel.topology.predeclared",
     "false",
     TAKE(parse_boolean(value, d.config.features.shovels_predeclared))},
    {"shovel.identity", nullptr, TAKE(take_text(value, kNameMax, d.config.shovel_identity))},
    {"amqp_client.ssl_options.cacertfile", nullptr, take_link_tls},
    {"amqp_client.ssl_options.certfile", nullptr, take_link_tls},
    {"amqp_client.ssl_options.keyfile", nullptr, take_link_tls},
    {"amqp_client.ssl_options.verify", nullptr, take_link_tls},
    {"amqp_client.ssl_options.depth", nullptr, take_link_tls},
    {"amqp_client.ssl_options.server_name_indication", nullptr, take_link_tls},
    {"amqp_client.ssl_options.password", nullptr, take_link_tls, Group::none, true},
    {"event_exchange.vhost",
     nullptr,
     TAKE(take_text(value, kNameMax, d.config.features.event_vhost))},
    {"event_exchange.all_readers",
     "false",
     TAKE(parse_boolean(value, d.config.features.events_for_all_readers))},
    {"anonymous_login_user", "guest", TAKE(take_text(value, kNameMax, d.config.anonymous_user))},
    {"anonymous_login_pass",
     "guest",
     TAKE(take_text(value, kNameMax, d.config.anonymous_password)),
     Group::none,
     true},
};

#undef TAKE

}  // namespace

std::span<const KeyRule> compatibility_key_rules() { return kCompatibilityKeyRules; }

bool offers_anonymous_login(const Draft& draft) {
    if (draft.config.anonymous_user == "none") return false;
    return draft.mechanisms.empty() ? draft.config.compatibility.offers_anonymous_login
                                    : draft.mechanisms.contains("ANONYMOUS");
}

std::vector<Assignment> dependent_defaults(const Draft& draft) {
    const Config& config = draft.config;
    const Compatibility& row = config.compatibility;
    // A message can be in memory several times at once: as it arrives, is read, and is copied.
    constexpr std::uint64_t kMessagesInMemory = 16;
    constexpr std::uint64_t kMebibyte = std::uint64_t{1} << 20;
    const std::uint64_t memory =
        draft.memory_override != 0 ? draft.memory_override : config.memory_total_bytes;
    const std::uint64_t message_bytes = std::clamp<std::uint64_t>(
        memory / kMessagesInMemory / kMebibyte * kMebibyte, kMebibyte, row.max_message_size);
    const auto of = [](const char* key, const auto& value) {
        return Assignment{key, fmt::format("{}", value), "default", Level::fallback};
    };
    return {
        of("server.version", row.version),
        of("max_message_size", message_bytes),
        of("consumer_timeout", row.consumer_timeout_ms),
        of("event_exchange.vhost", config.default_user.vhost)};
}

}  // namespace lvt::broker
