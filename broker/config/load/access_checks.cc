#include "broker/config/load/access_checks.h"

#include "protocol/base/assert.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

// These are RabbitMQ's default ports.
constexpr std::uint16_t kManagementPort = 15672;
constexpr std::uint16_t kManagementTlsPort = 15671;
constexpr std::uint16_t kPrometheusPort = 15692;

bool is_of_management(const Assignment& one) {
    return one.key == "management.enabled" || one.key.starts_with("management.tcp.") ||
           one.key.starts_with("management.ssl.") || one.key.starts_with("management.listener.");
}

bool is_any_host(const std::string& host) { return host == "::" || host == "0.0.0.0"; }

ListenAddress http_address(const std::string& ip, std::uint16_t port, bool ephemeral) {
    if (!ip.empty()) return {ip, port};
    return {ephemeral ? "127.0.0.1" : "::", port};
}

void warn_of_closed_ports(Draft& draft, const SettingMap& settings, const std::string& name) {
    draft.config.warnings.push_back(
        fmt::format(
            "{0}: {1}.enabled = false closes the ports that {1}.* names",
            source_of(settings, name + ".enabled"),
            name));
}

Result<void> finish_http_ports(
    Draft& draft, const SettingMap& settings, const std::string& name, bool ephemeral) {
    const HttpDraft& given = draft.http_ports[name];
    HttpPorts& ports = draft.config.http_ports[name];
    ports.tls = finished(draft.tls_of(name + ".ssl"));
    if (given.port) ports.listener = http_address(given.ip, *given.port, ephemeral);
    if (given.tls_port) {
        ports.tls_listener = http_address(given.tls_ip, *given.tls_port, ephemeral);
        const std::string fault = fault_of(ports.tls);
        if (!fault.empty()) return Error{ErrorKind::invalid, fault};
        return {};
    }
    // There is no well-known TLS port that could be the default.
    const auto first = settings.lower_bound(name + ".ssl.");
    if (first == settings.end() || !first->first.starts_with(name + ".ssl.")) return {};
    std::string text = fmt::format(
        "{}: {}: has no effect without {}.ssl.port", first->second.source, first->first, name);
    if (given.port) return Error{ErrorKind::invalid, std::move(text)};
    draft.config.warnings.push_back(std::move(text));
    return {};
}

Result<void> add_feature_defaults(
    const Feature& feature, const Config& config, SettingMap& settings) {
    LVT_TRY_ASSIGN(const std::vector<Setting> defaults, feature.finish_config(config));
    for (const Setting& setting : defaults) settings.try_emplace(setting.key, setting);
    return {};
}

}  // namespace

std::string source_of(const SettingMap& settings, const std::string& key) {
    const auto found = settings.lower_bound(key);
    const bool is_it = found != settings.end() && found->first.starts_with(key);
    return is_it ? found->second.source : std::string{};
}

std::vector<Assignment> management_over_tls(
    const std::vector<Assignment>& given, const EnvironmentSettings& environment) {
    std::vector<Assignment> out = environment.management_tls;
    const bool is_enabled =
        environment.management_tls_is_named || std::ranges::any_of(given, is_of_management);
    if (out.empty() || !is_enabled) return {};
    const std::string source = out.front().source;
    out.push_back({"management.tcp", "none", source, Level::environment});
    out.push_back(
        {"management.ssl.port", std::to_string(kManagementTlsPort), source, Level::environment});
    return out;
}

void finish_passwords(Draft& draft, const SettingMap& settings) {
    draft.config.password_demand = password_demand(draft);
    const DefaultUser& user = draft.config.default_user;
    if (user.password.empty())
        draft.config.warnings.push_back(
            fmt::format(
                "{}: default_pass is empty: '{}' cannot log in with a password",
                source_of(settings, "default_pass"),
                user.name));
}

Result<void> check_default_user(
    const Config& config, const SettingMap& settings,
    const std::map<std::string, std::string>& environment) {
    // With such definitions, the broker creates no default user.
    if (!config.load_definitions.empty() && !config.definitions_are_unnamed) return {};
    std::string lines;
    for (const char* const key : {"default_user", "default_pass"}) {
        const std::string plain = "RABBITMQ_" + upper_case(key);
        const std::string variable = environment.contains(plain) ? plain : plain + "_FILE";
        if (settings.at(key).source == "default" && environment.contains(variable))
            lines += fmt::format(
                "environment {}: it is empty, so {} would be guest; give it a value, or unset it\n",
                variable,
                key);
    }
    if (lines.empty()) return {};
    return Error{ErrorKind::invalid, lines};
}

Result<std::optional<Assignment>> links_listener(
    const Draft& draft, const SettingMap& settings, const std::string& encrypted_by) {
    const auto& formation = draft.config.cluster_formation;
    std::optional<Assignment> nothing;
    if (!wants_cluster(draft.config)) return nothing;
    if (const auto setting = settings.find("cluster.listener");
        setting != settings.end() && setting->second.value == "none")
        return Error{
            ErrorKind::invalid,
            setting->second.source + ": cluster.listener: peer discovery needs a listener"};
    if (!encrypted_by.empty() && draft.link_tls_mode.value_or(LinkTlsMode::off) == LinkTlsMode::off)
        return Error{
            ErrorKind::invalid,
            fmt::format(
                "environment {}: -proto_dist inet_tls: nodes check each other's certificates here "
                "with cluster.tls.mode = required",
                encrypted_by)};
    if (draft.links_ip.empty()) return nothing;
    ListenAddress bound{"::", kDefaultPeerPort};
    if (const auto setting = formation.find("cluster.listener"); setting != formation.end()) {
        const Expected fault = parse_listen_address(setting->second, bound);
        ASSERT(fault.empty());
    }
    // An explicit address in cluster.listener takes precedence.
    if (!is_any_host(bound.host)) return nothing;
    const bool is_v6 = draft.links_ip.find(':') != std::string::npos;
    return std::optional{Assignment{
        "cluster.listener",
        fmt::format("{}{}{}:{}", is_v6 ? "[" : "", draft.links_ip, is_v6 ? "]" : "", bound.port),
        source_of(settings, "distribution.listener.interface"),
        Level::file}};
}

Result<LinkTlsConfig> finish_link_tls(
    Draft& draft, const SettingMap& settings, const TlsConfig& clients) {
    LinkTlsConfig out{
        draft.link_tls_mode.value_or(LinkTlsMode::required), finished(draft.link_tls)};
    if (out.mode == LinkTlsMode::off) return out;
    TlsConfig& tls = out.tls;
    tls.between_nodes = true;
    // Both ends are Leveret nodes, which support TLS 1.3.
    tls.tls_1_2 = false;
    // The files for clients need not suit peers, so they count only where peers are configured.
    const TlsConfig lender = source_of(settings, "cluster.tls.").empty() ? TlsConfig{} : clients;
    if (tls.identity.certfile.empty() && tls.identity.keyfile.empty())
        tls.identity = lender.identity;
    if (tls.cacertfile.empty()) {
        tls.cacertfile = lender.cacertfile;
        tls.depth = lender.depth;
        if (tls.verify_peer && source_of(settings, "cluster.tls.crl_check").empty())
            tls.crl_check = lender.crl_check;
    }
    const bool has_files =
        !tls.identity.certfile.empty() || !tls.identity.keyfile.empty() || !tls.cacertfile.empty();
    if (source_of(settings, "cluster.tls.verify").empty()) tls.verify_peer = has_files;
    tls.fail_if_no_peer_cert = tls.verify_peer;
    const auto missing = [](const char* key, const char* what) {
        return Error{
            ErrorKind::invalid,
            fmt::format(
                "cluster.tls.{0}: links between nodes need {1} (or set ssl_options.{0})",
                key,
                what)};
    };
    if (tls.identity.certfile.empty() && (has_files || tls.verify_peer))
        return missing("certfile", "a certificate");
    if (tls.verify_peer && tls.cacertfile.empty())
        return missing("cacertfile", "the authority that signs the nodes' certificates");
    if (const std::string fault = fault_of(tls); !fault.empty())
        return Error{ErrorKind::invalid, fault};
    return out;
}

void finish_management(Draft& draft, const SettingMap& settings, bool ephemeral) {
    const bool is_old = draft.management_listener_tls;
    const auto free_or = [ephemeral](std::uint16_t port) {
        return ephemeral ? std::uint16_t{0} : port;
    };
    if (!draft.management_tls_port && (is_old || !source_of(settings, "management.ssl.").empty()))
        draft.management_tls_port = free_or(is_old ? kManagementPort : kManagementTlsPort);
    if (draft.management_enabled == true && !draft.management_tls_port && !draft.management_port &&
        !settings.contains("management.tcp"))
        draft.management_port = free_or(kManagementPort);
    if (draft.management_enabled == false && (draft.management_port || draft.management_tls_port)) {
        warn_of_closed_ports(draft, settings, "management");
        draft.management_port = draft.management_tls_port = std::nullopt;
    }
    // If both listeners have the same port, TLS wins: the plain one would admit clients that TLS
    // keeps out.
    if (draft.management_port && draft.management_port != 0 &&
        draft.management_port == draft.management_tls_port)
        draft.management_port.reset();
    // A TLS listener that replaces the plain one binds the same address.
    if (settings.contains("management.tcp") && draft.management_tls_ip.empty())
        draft.management_tls_ip = draft.management_ip;
    if (!is_old) return;
    TlsConfig& tls = draft.management_tls.config;
    if (tls.identity.certfile.empty()) {
        const TlsConfig& amqp = draft.tls.config;
        tls.identity = amqp.identity;
        if (tls.cacertfile.empty()) tls.cacertfile = amqp.cacertfile;
    }
    // With the old management.listener keys, verify_peer also requires a certificate by default.
    if (source_of(settings, "management.ssl.fail_if_no_peer_cert").empty())
        tls.fail_if_no_peer_cert = tls.verify_peer;
}

Result<void> finish_prometheus(Draft& draft, const SettingMap& settings, bool ephemeral) {
    PrometheusConfig& prometheus = draft.config.prometheus;
    prometheus.tls = finished(draft.prometheus_tls);
    const bool has_tls = !source_of(settings, "prometheus.ssl.").empty();
    if (draft.prometheus_enabled == false) {
        if (has_tls || draft.prometheus_port) warn_of_closed_ports(draft, settings, "prometheus");
        return {};
    }
    // As in RabbitMQ, TLS replaces the default port.
    if (draft.prometheus_enabled == true && !draft.prometheus_port && !has_tls &&
        !settings.contains("prometheus.tcp.listener"))
        draft.prometheus_port = ephemeral ? 0 : kPrometheusPort;
    if (draft.prometheus_port)
        prometheus.listener = http_address(draft.prometheus_ip, *draft.prometheus_port, ephemeral);
    if (!has_tls) return {};
    if (const std::string fault = fault_of(prometheus.tls); !fault.empty())
        return Error{ErrorKind::invalid, fault};
    const std::uint16_t usual = ephemeral ? 0 : kPrometheusPort - 1;
    prometheus.tls_listener =
        http_address(draft.prometheus_tls_ip, draft.prometheus_tls_port.value_or(usual), ephemeral);
    return {};
}

void finish_features(
    Draft& draft, SettingMap& settings, bool ephemeral, const ReportCheck& report) {
    for (const Feature* const one : features()) {
        if (one->finish_config) report(add_feature_defaults(*one, draft.config, settings));
        if (one->has_http_ports)
            report(finish_http_ports(draft, settings, std::string(one->name), ephemeral));
    }
}

}  // namespace lvt::broker
