#include "broker/app/test_broker/test_settings.h"

#include "broker/app/feature_list.h"
#include "broker/config/load/load_config.h"
#include "broker/config/load/plugins.h"
#include "broker/config/values.h"
#include "broker/net/io/socket_address.h"
#include "broker/testkit/words.h"
#include "protocol/base/random.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

constexpr const char* kTestHost = "127.0.0.1";

template <class... Args>
Error wrong_setting(fmt::format_string<Args...> format, Args&&... args) {
    return {ErrorKind::invalid, fmt::format(format, std::forward<Args>(args)...)};
}

/// Returns the defaults of the profile, which a file and single keys override.
std::vector<Setting> profile_settings(const TestSettings& settings, unsigned node) {
    std::vector<Setting> out;
    const auto add = [&](const char* key, std::string value) {
        out.push_back({key, std::move(value), "test broker"});
    };
    if (settings.nodes > 1) add("node_name", fmt::format("rabbit@node{}", node));
    if (!settings.listen.empty()) add("loopback_users.guest", "false");
    if (settings.like == "leveret") return out;
    if (settings.like != "rabbitmq") add("rabbitmq_compatibility", settings.like);
    add("poison.max_returns", "0");
    add("delivery_slow_start.enabled", "false");
    add("publisher_nack_timeout", "0");
    add("close_barrier.enabled", "false");
    add("consumer_timeout", "1800000");
    return out;
}

void add_peers(ConfigSources& sources, unsigned node, const TestPeers& peers) {
    sources.set.emplace_back("cluster.listener", host_and_port(kTestHost, peers.ports[node]));
    sources.set.emplace_back("cluster.secret", peers.secret);
    sources.set.emplace_back("cluster_formation.peer_discovery_backend", "classic_config");
    sources.set.emplace_back(
        "cluster_formation.target_cluster_size_hint", std::to_string(peers.ports.size()));
    for (std::size_t i = 0; i < peers.ports.size(); ++i)
        sources.set.emplace_back(
            fmt::format("cluster_formation.classic_config.nodes.{}", i + 1),
            host_and_port(kTestHost, peers.ports[i]));
}

Result<void> check_profile(const TestSettings& settings) {
    const auto profiles = testkit::words_of("rabbitmq 3.13 4.2 leveret");
    if (std::ranges::count(profiles, settings.like) == 0)
        return wrong_setting(
            "like: expected rabbitmq, 3.13, 4.2 or leveret, got '{}'; did you mean '{}'?",
            settings.like,
            testkit::nearest_word(settings.like, profiles));
    if (settings.like == "leveret" && (settings.strict || !settings.plugins.empty()))
        return wrong_setting("strict and plugins describe a RabbitMQ, but `like` is leveret");
    std::vector<std::string_view> names{"rabbitmq_sharding"};
    for (const BuiltInPlugin& plugin : built_in_plugins()) names.push_back(plugin.name);
    for (const std::string& name : settings.plugins) {
        if (const Bytes problem = testkit::check_word("plugin", name, names); !problem.empty())
            return wrong_setting("plugins: {}", problem);
    }
    return {};
}

/// Turns off what a strict profile lacks and the configuration decides. FeatureGate does the rest.
void restrict_to(const testkit::Profile& profile, Config& config) {
    if (!profile.is_strict) return;
    if (!config.replicate)
        config.replicate = profile.is_4_2 ? Replicate::quorum : Replicate::policy;
    if (!profile.has_plugin("rabbitmq_event_exchange")) config.features.event_vhost.clear();
}

Result<void> check_confinement(const Config& config) {
    if (!config.data_dir.empty())
        return wrong_setting("data_dir: a test broker keeps everything in memory");
    if (config.cluster_formation.empty()) return {};
    return wrong_setting(
        "{}: a test broker joins no cluster; the option `nodes` gives it one of its own",
        config.cluster_formation.begin()->first);
}

/// Gives a protocol a listener with WebSocket and one without, unless the settings prevent them.
void add_listeners(
    const testkit::Profile& profile, const Config& config, const std::string& name,
    ProtocolPorts& ports) {
    const auto enabled = std::ranges::find(config.settings, name + ".enabled", &Setting::key);
    if (enabled != config.settings.end() && enabled->value == "false") return;
    for (const bool is_web : {false, true}) {
        const std::string plugin = (is_web ? "rabbitmq_web_" : "rabbitmq_") + name;
        if (find_built_in_plugin(plugin) && (!profile.is_strict || profile.has_plugin(plugin)) &&
            std::ranges::count(ports.listeners, is_web, &ProtocolListener::is_web) == 0)
            ports.listeners.push_back({plugin, {kTestHost, 0}, false, is_web});
    }
}

/// Moves all listeners to `host`. Only the first node gets the ports that the settings name.
Result<void> place_listeners(Config& config, const std::string& host, unsigned node) {
    if (config.listeners.empty() && config.tls_listeners.empty())
        return wrong_setting("listeners.tcp: a test broker needs an AMQP listener");
    if (!config.management.listener) config.management.listener = {host, 0};
    for (auto& [name, ports] : config.http_ports)
        if (!ports.listener) ports.listener = {host, 0};
    for (ListenAddress* const address : client_addresses(config)) {
        if (address->host != host && address->host != kTestHost && address->host != "::")
            return wrong_setting(
                "{}: a test broker listens on {}; name only a port, or use --listen and --token",
                host_and_port(address->host, address->port),
                host);
        address->host = host;
        if (node > 0) address->port = 0;
    }
    return {};
}

}  // namespace

Result<ListenAddress> check_test_settings(const TestSettings& settings) {
    install_built_in_features();
    LVT_TRY(check_profile(settings));
    if (settings.nodes != 1 && settings.nodes != 3 && settings.nodes != 5)
        return wrong_setting("nodes: expected 1, 3 or 5, got {}", settings.nodes);
    if (!std::ranges::all_of(settings.token, [](char one) { return one > ' ' && one <= '~'; }))
        return wrong_setting("--token: expected printable ASCII characters without spaces");
    ListenAddress address{kTestHost, 0};
    if (settings.listen.empty()) return address;
    if (settings.token.empty()) return wrong_setting("--listen requires --token");
    for (const std::string& text :
         {settings.listen, settings.listen + ":0", "[" + settings.listen + "]:0"})
        if (parse_listen_address(text, address).empty()) return address;
    return wrong_setting(
        "--listen: expected a numeric address with an optional port, got '{}'", settings.listen);
}

std::string random_test_token() {
    SystemRandom random;
    return fmt::format("{:016x}{:016x}", random.next(), random.next());
}

bool is_same_token(std::string_view given, std::string_view token) {
    unsigned difference = given.size() == token.size() ? 0 : 1;
    for (std::size_t i = 0; i < given.size(); ++i)
        difference |= static_cast<unsigned char>(given[i] ^ token[i % token.size()]);
    return difference == 0;
}

testkit::Profile test_profile(const TestSettings& settings, const Config& config) {
    testkit::Profile profile{
        .is_rabbitmq = settings.like != "leveret",
        .is_4_2 = config.compatibility.version == Compatibility::rabbitmq_4_2().version,
        .is_strict = settings.strict,
        .chooses_replication = config.replicate.has_value(),
        .plugins = settings.plugins};
    for (const std::string& name : settings.plugins) {
        const BuiltInPlugin* const plugin = find_built_in_plugin(name);
        if (plugin && !plugin->dependency.empty()) profile.plugins.emplace_back(plugin->dependency);
        if (name.ends_with("_federation")) profile.plugins.emplace_back("rabbitmq_federation");
    }
    return profile;
}

Result<Config> test_node_config(
    const TestSettings& settings, const std::string& host, unsigned node, const TestPeers& peers) {
    ConfigSources sources;
    sources.ephemeral = true;
    sources.image_settings = profile_settings(settings, node);
    if (!settings.config_file.empty()) sources.files.push_back(settings.config_file);
    sources.set = settings.set;
    if (!settings.definitions.empty())
        sources.set.emplace_back("load_definitions", settings.definitions.string());
    Result<Config> config = load_config(sources);
    if (config.has_error()) return config;
    LVT_TRY(check_confinement(*config));
    if (!peers.ports.empty()) {
        add_peers(sources, node, peers);
        config = load_config(sources);
        if (config.has_error()) return config;
    }
    // The kit sees sockets and queues in one turn only if they share the core's thread.
    config->io_threads = 0;
    config->keeps_default_user = true;
    config->features.timeout_counts_from_delivery = settings.like != "leveret";
    for (const Feature* const one : features())
        if (one->adapt_to_tests) one->adapt_to_tests(*config, !settings.listen.empty());
    const testkit::Profile profile = test_profile(settings, *config);
    restrict_to(profile, *config);
    for (auto& [name, ports] : config->protocols) add_listeners(profile, *config, name, ports);
    LVT_TRY(place_listeners(*config, host, node));
    return config;
}

std::vector<ListenAddress*> client_addresses(Config& config) {
    std::vector<ListenAddress*> out;
    for (auto* const list : {&config.listeners, &config.tls_listeners})
        for (ListenAddress& address : *list) out.push_back(&address);
    for_each_http_ports(config, [&](const std::string&, HttpPorts& ports) {
        for (auto* const address : {&ports.listener, &ports.tls_listener})
            if (*address) out.push_back(&**address);
    });
    for (auto& [name, ports] : config.protocols)
        for (ProtocolListener& one : ports.listeners) out.push_back(&one.address);
    return out;
}

}  // namespace lvt::broker
