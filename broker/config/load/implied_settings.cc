#include "broker/config/load/implied_settings.h"

#include "broker/config/budgets.h"
#include "broker/config/host/data_dir.h"
#include "broker/config/keys/accepted_keys.h"
#include "broker/config/load/plugins.h"
#include "cluster/discovery/registry.h"
#include "cluster/outbound/uri_secrets.h"
#include "protocol/base/parse_number.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

/// Adds a value with the source "default", unless its key is present.
class ValuesInForce {
public:
    explicit ValuesInForce(SettingMap& settings) : settings_(settings) {}

    template <class T>
    void add(const std::string& key, const T& value) {
        settings_.try_emplace(key, Setting{key, fmt::format("{}", value), "default"});
    }
    /// Adds PREFIX.1, PREFIX.2 and so on, unless the list was configured.
    void add_list(const std::string& prefix, const std::vector<std::string>& values) {
        if (!source_of(settings_, prefix + ".").empty()) return;
        for (std::size_t i = 0; i < values.size(); ++i)
            add(fmt::format("{}.{}", prefix, i + 1), values[i]);
    }
    void add_address(const std::string& prefix, const std::optional<ListenAddress>& address) {
        if (!address) return;
        add(prefix + ".ip", address->host);
        add(prefix + ".port", address->port);
    }
    void add_tls(const TlsConfig& tls) {
        const std::string prefix = fmt::format("{}.", tls.key);
        add(prefix + "verify", tls.verify_peer ? "verify_peer" : "verify_none");
        add(prefix + "crl_check", crl_check_name(tls.crl_check));
        for (const auto& [name, file] :
             {std::pair("cacertfile", &tls.cacertfile),
              std::pair("certfile", &tls.identity.certfile),
              std::pair("keyfile", &tls.identity.keyfile)})
            if (!file->empty()) add(prefix + name, file->string());
        if (tls.between_nodes) return;
        add(prefix + "fail_if_no_peer_cert", tls.fail_if_no_peer_cert);
        add(prefix + "depth", tls.depth);
        add(prefix + "honor_cipher_order", tls.honor_cipher_order);
        std::vector<std::string> versions;
        if (tls.tls_1_3) versions.emplace_back("tlsv1.3");
        if (tls.tls_1_2) versions.emplace_back("tlsv1.2");
        add_list(prefix + "versions", versions);
    }
    /// Adds the defaults of a table of discovery keys. A key's environment variable comes first.
    void add_discovery(
        const std::string& prefix, std::span<const discovery::SettingSpec> specs,
        const std::map<std::string, std::string>& environment) {
        for (const discovery::SettingSpec& spec : specs) {
            if (!spec.idle.empty() || !spec.meant.empty()) continue;
            const std::string key = fmt::format("{}.{}", prefix, spec.name);
            const auto variable =
                spec.environment ? environment.find(spec.environment) : environment.end();
            if (variable != environment.end() && !variable->second.empty())
                settings_[key] = {
                    key,
                    spec.secret ? "********" : hide_passwords(variable->second),
                    "environment " + variable->first};
            else if (spec.fallback && *spec.fallback != '\0')
                add(key, spec.fallback);
        }
    }

private:
    static const char* crl_check_name(CrlCheck check) {
        if (check == CrlCheck::off) return "false";
        if (check == CrlCheck::chain) return "true";
        return check == CrlCheck::peer ? "peer" : "best_effort";
    }

    SettingMap& settings_;
};

void add_http_values(const Draft& draft, ValuesInForce& values) {
    const ManagementConfig& management = draft.config.management;
    values.add("management.enabled", management.listener || management.tls_listener);
    values.add("management.listener.ssl", draft.management_listener_tls);
    values.add("management.disable_basic_auth", management.no_passwords);
    values.add(
        "management.restrictions.operator_policy_changes.disabled",
        management.operator_policies_fixed);
    values.add(
        "management.restrictions.quorum_queue_replica_operations.disabled",
        management.replicas_fixed);
    values.add("management.path_prefix", "/");
    values.add("management.cors.max_age", management.cors_max_age_s);
    values.add("management.http.max_body_size", management.body_bytes_max);

    const PrometheusConfig& prometheus = draft.config.prometheus;
    values.add("prometheus.enabled", prometheus.is_served());
    values.add("prometheus.path", prometheus.path);
    values.add("prometheus.return_per_object_metrics", prometheus.per_object);
    values.add("prometheus.authentication.enabled", prometheus.login);

    for_each_http_ports(draft.config, [&](const std::string& name, const HttpPorts& ports) {
        values.add_address(name + ".tcp", ports.listener);
        values.add_address(name + ".ssl", ports.tls_listener);
        if (ports.tls_listener) values.add_tls(ports.tls);
    });
}

void add_cluster_values(
    const Config& config, const std::map<std::string, std::string>& environment,
    ValuesInForce& values) {
    values.add("cluster.replicate", "durable");
    values.add("cluster.tls.mode", "required");
    if (config.link_tls.mode != LinkTlsMode::off) values.add_tls(config.link_tls.tls);
    if (!wants_cluster(config)) return values.add("cluster.listener", "none");
    values.add("cluster.listener", kDefaultPeerPort);
    // The proxy variables count only if a file has a proxy key, so they are left out here.
    values.add_discovery("cluster_formation", discovery::formation_settings(), {});
    const auto backend = config.cluster_formation.find("cluster_formation.peer_discovery_backend");
    if (backend == config.cluster_formation.end()) return;
    if (const discovery::Mechanism* const mechanism = discovery::find_mechanism(backend->second))
        values.add_discovery(
            fmt::format("cluster_formation.{}", mechanism->name), mechanism->settings, environment);
}

void add_storage_values(const Config& config, ValuesInForce& values) {
    if (config.data_dir.empty()) return;
    const Result<Budgets> budgets = measure_budgets(config);
    if (budgets.has_error()) return;
    values.add("journal.size", budgets->store.journal_bytes_max);
    values.add("store.memtable_size", budgets->store.memtable_bytes);
    values.add("store.cache_size", budgets->store.cache_bytes);
    values.add("store.ballast_size", budgets->store.ballast_bytes);
    values.add("store.volume_size", budgets->disk_bytes);
}

}  // namespace

bool implies_cluster_listener(const Config& config) {
    const auto secret = config.cluster_formation.find("cluster.secret");
    if (secret == config.cluster_formation.end() || secret->second.empty()) return false;
    const bool only_secret = std::ranges::all_of(config.cluster_formation, [](const auto& one) {
        return one.first == "cluster.secret" || one.first == "cluster.advertise";
    });
    if (!only_secret || config.data_dir.empty()) return false;
    return !holds_data(config.data_dir) || belongs_to_cluster(config.data_dir) ||
           awaits_reset(config.data_dir);
}

PluginNames finish_deployment(
    Draft& draft, const SettingMap& settings, const ConfigSources& sources, Faults& faults) {
    Config& config = draft.config;
    const auto is_found_file = [&](const Setting& one) {
        return one.key == "load_definitions" && one.source == source_of(settings, one.key);
    };
    config.definitions_are_unnamed = !settings.contains("definitions.local.path") &&
                                     std::ranges::any_of(sources.image_settings, is_found_file);

    const auto hint = config.cluster_formation.find("cluster_formation.target_cluster_size_hint");
    if (hint != config.cluster_formation.end())
        config.target_cluster_size = parse_number<std::uint32_t>(hint->second).value_or(0);

    CountLimit& connections = config.rules.limits.connections;
    if (draft.ranch_connections && (!connections || *draft.ranch_connections < *connections))
        connections = draft.ranch_connections;

    if (config.data_dir.empty()) return {};
    config.plugins_file = enabled_plugins_file(sources.environment, config.data_dir);
    const Result<PluginNames> plugins = read_enabled_plugins(config.plugins_file);
    if (plugins.has_error()) {
        faults.add(plugins.error().message);
        return {};
    }
    // This plugin keeps clients out even if it has no settings.
    if (plugins->contains("rabbitmq_trust_store")) {
        constexpr const char* kKey = "trust_store.directory";
        faults.add_if_used(
            kKey,
            fmt::format(
                "{}: rabbitmq_trust_store is not supported; {}",
                config.plugins_file.string(),
                find_unsupported(refused_keys(), kKey)->because));
    }
    for (const std::string& name : *plugins)
        if (const std::string missing = missing_without(name); !missing.empty())
            config.warnings.push_back(
                fmt::format(
                    "{}: {} is not in this broker: {}",
                    config.plugins_file.string(),
                    name,
                    missing));
    return *plugins;
}

void add_values_in_force(
    const Draft& draft, const std::map<std::string, std::string>& environment,
    SettingMap& settings) {
    const Config& config = draft.config;
    ValuesInForce values(settings);
    values.add_list("auth_mechanisms", config.auth_mechanisms);
    values.add_list("auth_backends", {"internal"});
    if (config.proxy_protocol) values.add_list("proxy_protocol.trusted", {"127.0.0.0/8", "::1"});
    if (!config.tls_listeners.empty()) values.add_tls(config.tls);
    add_http_values(draft, values);
    add_cluster_values(config, environment, values);
    add_storage_values(config, values);
}

}  // namespace lvt::broker
