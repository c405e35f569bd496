#include "broker/config/load/parts.h"

#include "broker/config/feature.h"
#include "broker/config/keys/auth_backends.h"
#include "cluster/discovery/registry.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace lvt::broker {
namespace {

/// Maps the prefix of a part's keys to whether it is on.
using PartStates = std::map<std::string, bool>;

void add_port_states(const Config& config, PartStates& parts) {
    // Other listeners and the links between nodes may take their files from ssl_options.
    bool has_tls = !config.tls_listeners.empty() || !config.link_tls.tls.identity.certfile.empty();
    for (const auto& [name, ports] : config.protocols) {
        parts[name + '.'] = !ports.listeners.empty();
        parts["web_" + name + '.'] =
            std::ranges::any_of(ports.listeners, &ProtocolListener::is_web);
        has_tls |= std::ranges::any_of(ports.listeners, &ProtocolListener::tls);
    }
    for_each_http_ports(config, [&](const std::string& name, const HttpPorts& ports) {
        parts[name + '.'] = ports.is_served();
        has_tls |= ports.tls_listener.has_value();
    });
    for (const char* const prefix : {"ssl.", "ssl_options.", "ssl_cert_login_", "trust_store."})
        parts[prefix] = has_tls;
}

void add_discovery_states(const Config& config, PartStates& parts) {
    const auto named = config.cluster_formation.find("cluster_formation.peer_discovery_backend");
    // A list of nodes counts without the name of its mechanism.
    const discovery::Mechanism* const chosen = discovery::find_mechanism(
        named == config.cluster_formation.end() ? "classic_config" : named->second);
    for (const discovery::Mechanism& one : discovery::mechanisms())
        parts[fmt::format("cluster_formation.{}.", one.name)] = &one == chosen;
}

}  // namespace

bool is_of_unused_part(std::string_view key, const Config& config, const PluginNames& plugins) {
    const std::string_view backend = backend_of_key(key);
    if (!backend.empty() && backend != "cache" && !config.logins.uses(backend)) return true;
    const auto is_of_shovels = [](const std::string& name) { return name.contains("shovel"); };
    PartStates parts{
        // Only definitions.import_backend = https, which is refused, would use these.
        {"definitions.https.", false},
        {"definitions.tls.", false},
        {"shovel.", config.plugins_file.empty() || std::ranges::any_of(plugins, is_of_shovels)}};
    add_port_states(config, parts);
    add_discovery_states(config, parts);
    return std::ranges::any_of(
        parts, [key](const auto& part) { return !part.second && key.starts_with(part.first); });
}

}  // namespace lvt::broker
