#include "broker/config/keys/key_rules.h"

#include "broker/config/keys/takers.h"
#include "broker/config/syntax/conf_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <iterator>
#include <vector>

namespace lvt::broker {
namespace {

/// Returns whether the key belongs to an entry, and has no counterpart at the top level.
bool is_key_of_entry(std::string_view key) {
    static constexpr std::string_view kPatterns[] = {
        "auth_oauth2.resource_servers.$.id",
        "auth_oauth2.resource_servers.$.oauth_provider_id",
        "management.oauth_resource_servers.$.id",
        "management.oauth_resource_servers.$.label",
        "management.oauth_resource_servers.$.disabled",
        // Erlang terms contain a signing key itself instead of its file.
        "auth_oauth2.signing_keys.$.secret",
        "auth_oauth2.oauth_providers.$.signing_keys.$.secret"};
    std::string name;
    return std::ranges::any_of(
        kPatterns, [&](std::string_view pattern) { return matches(pattern, key, name); });
}

Expected take_formatter(const std::string& value, bool& json) {
    std::size_t choice = 0;
    Expected expected = parse_choice(value, {"plaintext", "json"}, choice);
    if (expected.empty()) json = choice == 1;
    return expected;
}

Expected take_journal_bytes(const std::string& value, std::uint64_t& out) {
    return take_bytes(value, 0, std::uint64_t{1} << 40, out);
}

Expected take_volume_bytes(const std::string& value, std::uint64_t& out) {
    // The working area would leave a smaller volume no space for messages.
    return take_bytes(value, std::uint64_t{64} << 20, std::uint64_t{1} << 60, out);
}

constexpr int kSocketBytesMax = 1 << 30;

#define TAKE(expression)                                                          \
    [](Draft& d, const std::string& name, const std::string& value) -> Expected { \
        static_cast<void>(d);                                                     \
        static_cast<void>(name);                                                  \
        return expression;                                                        \
    }

const KeyRule
    kRules[] =
        {
            {"data_dir",
             nullptr,
             TAKE(
                 value.empty() ? "a directory, or no data_dir at all"
                               : take_path(value, d.config.data_dir))},
            {"node_name", nullptr, TAKE(take_text(value, kNameMax, d.config.node_name))},
            {"pid_file", nullptr, TAKE(take_path(value, d.config.pid_file))},
            {"io_threads", nullptr, TAKE(take_integer(value, 0, 64, d.config.io_threads))},

            {"listeners.tcp", nullptr, TAKE(take_none(value))},
            {"listeners.tcp.$",
             nullptr,
             TAKE(parse_listen_address(value, d.listeners["listeners.tcp." + name]))},
            {"tcp_listen_options.backlog",
             "1024",
             TAKE(take_integer(value, 1, 65535, d.config.tcp.backlog))},
            {"tcp_listen_options.nodelay",
             "true",
             TAKE(parse_boolean(value, d.config.tcp.nodelay))},
            {"tcp_listen_options.keepalive",
             "true",
             TAKE(parse_boolean(value, d.config.tcp.keepalive))},
            {"tcp_listen_options.sndbuf",
             nullptr,
             TAKE(take_integer(value, 1, kSocketBytesMax, d.config.tcp.sndbuf))},
            {"tcp_listen_options.recbuf",
             nullptr,
             TAKE(take_integer(value, 1, kSocketBytesMax, d.config.tcp.recbuf))},
            {"tcp_listen_options.linger.on", "true", TAKE(parse_boolean(value, d.linger))},
            {"tcp_listen_options.linger.timeout",
             "0",
             TAKE(take_integer(value, 0, 65535, d.linger_timeout_s))},
            {"tcp_user_timeout",
             "30000",
             TAKE(take_milliseconds(value, 0, d.config.tcp_user_timeout))},

            {"default_user",
             "guest",
             TAKE(
                 value.empty() ? "a name"
                               : take_text(value, kNameMax, d.config.default_user.name))},
            {"default_pass",
             "guest",
             TAKE(take_text(value, kNameMax, d.config.default_user.password)),
             Group::none,
             true},
            {"default_vhost", "/", TAKE(take_text(value, kNameMax, d.config.default_user.vhost))},
            {"default_user_tags.$", nullptr, TAKE(take_member(name, value, d.default_user_tags))},
            {"default_permissions.configure",
             ".*",
             TAKE(take_text(value, kPathMax, d.config.default_user.configure))},
            {"default_permissions.write",
             ".*",
             TAKE(take_text(value, kPathMax, d.config.default_user.write))},
            {"default_permissions.read",
             ".*",
             TAKE(take_text(value, kPathMax, d.config.default_user.read))},
            {"load_definitions", nullptr, TAKE(take_path(value, d.config.load_definitions))},
            {"definitions.import_backend",
             nullptr,
             [](Draft&, const std::string&, const std::string& value) {
                 return value == "local_filesystem" ? Expected{} : Expected{"local_filesystem"};
             }},
            {"definitions.local.path", nullptr, TAKE(take_path(value, d.config.load_definitions))},
            {"definitions.skip_if_unchanged",
             "false",
             TAKE(parse_boolean(value, d.config.definitions_skip_if_unchanged))},
            {"loopback_users",
             nullptr,
             [](Draft& d, const std::string&, const std::string& value) {
                 Expected expected = take_none(value);
                 if (expected.empty()) d.loopback_users.clear();
                 return expected;
             }},
            {"loopback_users.$", nullptr, TAKE(take_member(name, value, d.loopback_users))},

            {"server.product",
             "RabbitMQ",
             TAKE(take_text(value, kNameMax, d.config.server.product))},
            {"server.version", nullptr, TAKE(take_text(value, kNameMax, d.config.server.version))},
            {"cluster_name",
             nullptr,
             TAKE(take_text(value, kNameMax, d.config.server.cluster_name))},

            {"cluster_tags.$",
             nullptr,
             TAKE(take_text(value, kNameMax, d.config.cluster_tags[name]))},
            {"node_tags.$", nullptr, TAKE(take_text(value, kNameMax, d.config.node_tags[name]))},

            {"heartbeat", "60", TAKE(take_integer(value, 0, 65535, d.config.heartbeat_s))},
            {"frame_max", "131072", TAKE(take_bytes(value, 4096, 0x7fffffff, d.config.frame_max))},
            {"initial_frame_max",
             "8192",
             TAKE(take_bytes(value, 4096, 0x7fffffff, d.config.initial_frame_max))},
            {"channel_max", "2047", TAKE(take_integer(value, 0, 65535, d.config.channel_max))},
            {"max_message_size",
             nullptr,
             TAKE(take_bytes(value, 1, 536870912, d.config.max_message_size))},
            {"handshake_timeout", "10000", TAKE(parse_timeout(value, d.config.handshake_timeout))},
            {"login_failure_delay",
             "3000",
             TAKE(take_milliseconds(value, 0, d.config.login_failure_delay))},

            {"vm_memory_high_watermark.relative",
             "0.4",
             TAKE(parse_fraction(value, d.memory_fraction)),
             Group::memory_limit},
            {"vm_memory_high_watermark.absolute",
             nullptr,
             TAKE(take_limit(value, d.memory_limit)),
             Group::memory_limit},
            {"unacked_memory_ratio",
             "0.4",
             TAKE(parse_fraction(value, d.config.unacked_memory_ratio))},
            {"publisher_nack_timeout",
             "30000",
             TAKE(take_milliseconds(value, 0, d.config.blocked_nack_after))},
            {"total_memory_available_override_value",
             nullptr,
             TAKE(parse_information_size(value, d.memory_override))},
            {"disk_free_limit.absolute",
             "50MB",
             TAKE(take_limit(value, d.disk_limit)),
             Group::disk_limit},
            {"disk_free_limit.relative",
             nullptr,
             TAKE(parse_fraction(value, d.disk_fraction)),
             Group::disk_limit},
            {"journal.size",
             nullptr,
             TAKE(take_journal_bytes(value, d.config.storage.journal_bytes))},
            {"store.memtable_size",
             nullptr,
             TAKE(take_journal_bytes(value, d.config.storage.memtable_bytes))},
            {"store.cache_size",
             nullptr,
             TAKE(take_journal_bytes(value, d.config.storage.cache_bytes))},
            {"store.ballast_size",
             nullptr,
             TAKE(take_journal_bytes(value, d.config.storage.ballast_bytes))},
            {"store.volume_size",
             nullptr,
             TAKE(take_volume_bytes(value, d.config.storage.volume_bytes))},
            {"store.verify_interval",
             "86400000",
             TAKE(take_milliseconds(value, 0, d.config.storage.verify_interval))},

            {"close_barrier.enabled", "true", TAKE(parse_boolean(value, d.config.close_barrier))},
            {"default_consumer_prefetch",
             "0",
             TAKE(take_integer(value, 0, 65535, d.config.default_prefetch))},
            {"default_consumer_prefetch.global",
             "false",
             TAKE(parse_boolean(value, d.config.is_default_prefetch_global))},
            {"delivery_slow_start.enabled",
             "true",
             TAKE(parse_boolean(value, d.config.slow_start.enabled))},
            {"delivery_slow_start.initial_window",
             "8",
             TAKE(take_integer(value, 1, 65535, d.config.slow_start.initial_window))},
            {"delivery_slow_start.interval",
             "50",
             TAKE(take_milliseconds(value, 1, d.config.slow_start.interval))},
            {"poison.max_returns",
             "5",
             TAKE(take_integer(value, 0, 1'000'000, d.config.poison_max_returns))},

            {"log.console", "true", TAKE(parse_boolean(value, d.config.log.console))},
            // The two outputs follow log.default.level unless they have their own.
            {"log.default.level", "info", TAKE(parse_log_level(value, d.log_level))},
            {"log.console.level",
             nullptr,
             TAKE(parse_log_level(value, d.config.log.console_level))},
            {"log.console.stdio",
             nullptr,
             [](Draft& d, const std::string&, const std::string& value) {
                 std::size_t choice = 0;
                 Expected expected = parse_choice(value, {"stdout", "stderr"}, choice);
                 if (expected.empty()) d.config.log.console_to_stdout = choice == 0;
                 return expected;
             }},
            {"log.console.formatter",
             "plaintext",
             TAKE(take_formatter(value, d.config.log.console_json))},
            {"log.dir", "/var/log/leveret", TAKE(take_text(value, kPathMax, d.log_dir))},
            {"log.file", "false", TAKE(take_text(value, kPathMax, d.log_file))},
            {"log.file.level", nullptr, TAKE(parse_log_level(value, d.config.log.file_level))},
            {"log.file.formatter",
             "plaintext",
             TAKE(take_formatter(value, d.config.log.file_json))},
            {"log.connection.level",
             "debug",
             TAKE(parse_log_level(value, d.config.log.connection_level))},
};

#undef TAKE

}  // namespace

void add_section_rules(
    std::vector<KeyRule>& out, std::span<const KeyRule> rules, std::string section) {
    // Only the first call of key_rules() adds to these texts, to which its rules refer.
    static auto* const kTexts = new std::deque<std::string>();
    const std::string& kept = kTexts->emplace_back(std::move(section));
    for (KeyRule rule : rules) {
        rule.pattern = kTexts->emplace_back(fmt::format(fmt::runtime(rule.pattern), kept));
        rule.section = kept;
        out.push_back(rule);
    }
}

std::span<const KeyRule> key_rules() {
    static const std::vector<KeyRule> kAll = [] {
        std::vector<KeyRule> all(std::begin(kRules), std::end(kRules));
        for (const KeyRule& rule : security_key_rules()) all.push_back(rule);
        for (const KeyRule& rule : core_key_rules()) all.push_back(rule);
        for (const KeyRule& rule : login_key_rules()) all.push_back(rule);
        for (const KeyRule& rule : compatibility_key_rules()) all.push_back(rule);
        add_tls_key_rules(all);
        add_port_key_rules(all);
        for (const Feature* const one : features())
            if (one->key_rules) std::ranges::copy(one->key_rules(), std::back_inserter(all));
        for (const KeyRule& rule : cluster_key_rules()) all.push_back(rule);
        for (const KeyRule& rule : encryption_key_rules()) all.push_back(rule);
        return all;
    }();
    return kAll;
}

bool is_own_key(std::string_view key) {
    const std::string top_level = top_level_key(key);
    std::string name;
    const auto is_it = [&](std::string_view pattern) {
        return !pattern.ends_with('*') && matches(pattern, top_level, name);
    };
    return is_key_of_entry(key) || std::ranges::any_of(features(), [&](const Feature* one) {
               return std::ranges::any_of(one->own_keys, is_it);
           });
}

bool names_port_or_file(std::string_view key) {
    static constexpr std::string_view kPrefixes[] = {
        "data_dir",
        "pid_file",
        "listeners.",
        "management.tcp",
        "management.ssl.",
        "management.enabled",
        "management.listener.ssl",
        "management.listeners.",
        "prometheus.listeners.",
        "prometheus.tcp.",
        "prometheus.ssl.",
        "prometheus.enabled"};
    for (const Feature* const one : features()) {
        if (!one->protocol && !one->has_http_ports) continue;
        for (const char* const form :
             {"{}.tcp.",
              "{}.ssl.",
              "{}.enabled",
              "{}.listeners.",
              "web_{}.port",
              "web_{}.tcp.",
              "web_{}.ssl."})
            if (key.starts_with(fmt::format(fmt::runtime(form), one->name))) return true;
    }
    return std::ranges::any_of(kPrefixes, [key](auto prefix) { return key.starts_with(prefix); });
}

std::string canonical_key(std::string_view key) {
    static constexpr std::pair<std::string_view, std::string_view> kAliases[] = {
        {"vm_memory_high_watermark", "vm_memory_high_watermark.relative"},
        {"product.name", "server.product"},
        {"max_channels_per_connection", "channel_max"},
        {"max_channels", "channel_max"},
        {"max_connections", "connection_max"},
        {"product.version", "server.version"},
        {"log.level", "log.default.level"},
        {"prometheus.listener.port", "prometheus.tcp.port"},
        {"prometheus.listener.ip", "prometheus.tcp.ip"},
        {"management.load_definitions", "load_definitions"},
        {"management.listener.port", "management.tcp.port"},
        {"management.listener.ip", "management.tcp.ip"},
    };
    for (const auto& [alias, meant] : kAliases)
        if (alias == key) return std::string{meant};
    return std::string{key};
}

bool matches(std::string_view pattern, std::string_view key, std::string& name) {
    const std::vector<std::string> words = split_key(key);
    const std::vector<std::string> wanted = split_key(pattern);
    for (std::size_t i = 0; i < wanted.size(); ++i) {
        if (i >= words.size()) return false;
        if (wanted[i] == "*") return true;
        if (wanted[i] != "$" && wanted[i] != words[i]) return false;
    }
    if (words.size() != wanted.size()) return false;
    // The last `$`, else the last word.
    const auto free = std::find(wanted.rbegin(), wanted.rend(), "$");
    name = words[words.size() - 1 - (free == wanted.rend() ? 0 : free - wanted.rbegin())];
    return true;
}

}  // namespace lvt::broker
