// The keys of CoreRules: limits, the defaults of new virtual hosts, and message interceptors.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"
#include "protocol/base/text.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <map>
#include <utility>

namespace lvt::broker {
namespace {

Expected take_hashing(const std::string& value, PasswordHashing& out) {
    std::size_t choice = 0;
    Expected expected = parse_choice(
        value,
        {"rabbit_password_hashing_sha256",
         "rabbit_password_hashing_sha512",
         "rabbit_password_hashing_md5",
         "rabbit_password_hashing_pbkdf2_sha256"},
        choice);
    if (expected.empty()) out = static_cast<PasswordHashing>(choice);
    return expected;
}

/// RabbitMQ's examples call the component of upstreams "federation".
Expected take_parameter_limit(
    const std::string& component, const std::string& value, ResourceLimits& limits) {
    return take_count_limit(
        value, limits.parameters[component == "federation" ? "federation-upstream" : component]);
}

/// Parses "90s" or "1h30m" into milliseconds. A number without a unit is in milliseconds.
Expected take_duration(std::string_view text, std::int64_t& out) {
    static constexpr std::pair<std::string_view, std::int64_t> kUnits[] = {
        {"", 1},
        {"ms", 1},
        {"s", 1000},
        {"m", 60'000},
        {"h", 3'600'000},
        {"d", 86'400'000},
        {"w", 604'800'000},
        {"f", 1'209'600'000}};
    constexpr std::int64_t kTenYears = 315'360'000'000;
    const char* const expected = "a duration of at most ten years, such as 500ms, 90s or 1h30m";
    std::int64_t total = 0;
    do {
        std::uint32_t count = 0;
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
        if (error != std::errc()) return expected;
        text.remove_prefix(static_cast<std::size_t>(end - text.data()));
        const std::string_view name = text.substr(0, text.find_first_of("0123456789"));
        const auto* const unit =
            std::ranges::find_if(kUnits, [name](const auto& one) { return one.first == name; });
        if (unit == std::end(kUnits)) return expected;
        total += count * unit->second;
        if (total > kTenYears) return expected;
        text.remove_prefix(name.size());
    } while (!text.empty());
    out = total;
    return {};
}

Expected take_word_list(std::string_view text, std::vector<std::string>& out) {
    out.clear();
    while (!text.empty()) {
        const std::size_t comma = std::min(text.find(','), text.size());
        if (const auto word = trimmed(text.substr(0, comma)); !word.empty()) out.emplace_back(word);
        text.remove_prefix(std::min(comma + 1, text.size()));
    }
    return {};
}

Expected take_stamp_mode(const std::string& value, MessageStamps::Mode& out) {
    bool overwrite = false;
    Expected expected = parse_boolean(value, overwrite);
    if (expected.empty())
        out = overwrite ? MessageStamps::Mode::overwrite : MessageStamps::Mode::if_absent;
    return expected;
}

Expected take_count(std::string_view text, std::int64_t& out) {
    return parse_integer(text, 0, std::numeric_limits<std::int64_t>::max(), out);
}

Expected take_byte_count(std::string_view text, std::int64_t& out) {
    return take_bytes(std::string(text), 0, std::uint64_t{1} << 50, out);
}

/// Parses a limit of new virtual hosts into `limits[key]`. One that is turned off has no entry.
Expected take_default_limit(
    const std::string& value, Expected (*take)(std::string_view, std::int64_t&),
    std::map<std::string, std::int64_t>& limits, const std::string& key) {
    if (!means_no_limit(value)) return take(value, limits[key]);
    limits.erase(key);
    return {};
}

#define TAKE(expression)                                                              \
    [](Draft& draft, const std::string& name, const std::string& value) -> Expected { \
        [[maybe_unused]] ResourceLimits& limits = draft.config.rules.limits;          \
        [[maybe_unused]] VhostDefaults& defaults = draft.config.rules.vhost_defaults; \
        static_cast<void>(name);                                                      \
        return expression;                                                            \
    }

const KeyRule kCoreKeyRules[] = {
    {"connection_max", "infinity", TAKE(take_count_limit(value, limits.connections))},
    {"ranch_connection_max", nullptr, TAKE(take_count_limit(value, draft.ranch_connections))},
    {"channel_max_per_node", "infinity", TAKE(take_count_limit(value, limits.channels))},
    {"consumer_max_per_channel",
     "infinity",
     TAKE(take_count_limit(value, limits.consumers_per_channel))},
    {"channel_tx_message_max",
     "infinity",
     TAKE(take_count_limit(value, limits.publishes_per_transaction))},
    {"vhost_max", "infinity", TAKE(take_count_limit(value, limits.vhosts))},
    {"cluster_queue_limit", "infinity", TAKE(take_count_limit(value, limits.queues))},
    {"cluster_exchange_limit", "infinity", TAKE(take_count_limit(value, limits.exchanges))},
    {"runtime_parameters.limits.$", nullptr, TAKE(take_parameter_limit(name, value, limits))},
    {"runtime_parameters.global.max_name_length",
     "infinity",
     TAKE(take_count_limit(value, limits.global_name_bytes))},
    {"runtime_parameters.global.max_value_size",
     "infinity",
     TAKE(take_size_limit(value, limits.global_value_bytes))},
    {"policies.max_name_length",
     "infinity",
     TAKE(take_count_limit(value, limits.policy_name_bytes))},
    {"policies.max_definition_size",
     "infinity",
     TAKE(take_size_limit(value, limits.policy_definition_bytes))},
    {"queue_types.classic.enabled", "true", TAKE(parse_boolean(value, limits.classic_queues))},
    {"queue_types.quorum.enabled", "true", TAKE(parse_boolean(value, limits.quorum_queues))},
    {"queue_types.stream.enabled", "true", TAKE(parse_boolean(value, limits.streams))},
    {"exchange_types.local_random.enabled",
     "true",
     TAKE(parse_boolean(value, limits.local_random_exchanges))},

    {"password_hashing_module",
     "rabbit_password_hashing_sha256",
     TAKE(take_hashing(value, draft.config.rules.password_hashing))},

    {"default_limits.vhosts.$.pattern",
     nullptr,
     TAKE(take_text(value, kPathMax, defaults.limits[name].vhost_pattern))},
    {"default_limits.vhosts.$.max_connections",
     nullptr,
     TAKE(take_default_limit(value, take_count, defaults.limits[name].values, "max-connections"))},
    {"default_limits.vhosts.$.max_queues",
     nullptr,
     TAKE(take_default_limit(value, take_count, defaults.limits[name].values, "max-queues"))},

    {"default_policies.operator.$.vhost_pattern",
     nullptr,
     TAKE(take_text(value, kPathMax, defaults.policies[name].vhost_pattern))},
    {"default_policies.operator.$.queue_pattern",
     nullptr,
     TAKE(take_text(value, kPathMax, defaults.policies[name].queue_pattern))},
    {"default_policies.operator.$.apply_to",
     nullptr,
     TAKE(take_text(value, kNameMax, defaults.policies[name].apply_to))},
    {"default_policies.operator.$.expires",
     nullptr,
     TAKE(take_default_limit(value, take_duration, defaults.policies[name].definition, "expires"))},
    {"default_policies.operator.$.message_ttl",
     nullptr,
     TAKE(take_default_limit(
         value, take_duration, defaults.policies[name].definition, "message-ttl"))},
    {"default_policies.operator.$.max_length",
     nullptr,
     TAKE(take_default_limit(value, take_count, defaults.policies[name].definition, "max-length"))},
    {"default_policies.operator.$.max_length_bytes",
     nullptr,
     TAKE(take_default_limit(
         value, take_byte_count, defaults.policies[name].definition, "max-length-bytes"))},
    {"default_policies.operator.$.delivery_limit",
     nullptr,
     TAKE(take_default_limit(
         value, take_count, defaults.policies[name].definition, "delivery-limit"))},

    {"default_users.$.vhost_pattern",
     nullptr,
     TAKE(take_text(value, kPathMax, defaults.users[name].vhost_pattern))},
    {"default_users.$.password",
     nullptr,
     TAKE(take_text(value, kNameMax, defaults.users[name].password)),
     Group::none,
     true},
    {"default_users.$.tags", nullptr, TAKE(take_word_list(value, defaults.users[name].tags))},
    {"default_users.$.configure",
     nullptr,
     TAKE(take_text(value, kPathMax, defaults.users[name].configure))},
    {"default_users.$.write",
     nullptr,
     TAKE(take_text(value, kPathMax, defaults.users[name].write))},
    {"default_users.$.read", nullptr, TAKE(take_text(value, kPathMax, defaults.users[name].read))},

    {"message_interceptors.incoming.set_header_timestamp.overwrite",
     nullptr,
     TAKE(take_stamp_mode(value, draft.config.rules.stamps.timestamp))},
    {"message_interceptors.incoming.set_header_routing_node.overwrite",
     nullptr,
     TAKE(take_stamp_mode(value, draft.config.rules.stamps.routing_node))},
};

#undef TAKE

}  // namespace

std::span<const KeyRule> core_key_rules() { return kCoreKeyRules; }

}  // namespace lvt::broker
