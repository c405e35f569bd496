#include "broker/config/load/protocol_ports.h"

#include "broker/config/host/data_dir.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::broker {
namespace {

void warn_closed(Config& config, const Feature& protocol, const std::string& fault) {
    config.warnings.push_back(
        fmt::format("{}; the listeners of {} stay closed", fault, protocol.name));
}

/// As in RabbitMQ, the plugin for WebSocket implies the plain one.
std::vector<ProtocolListener> wanted_listeners(
    const Feature& protocol, const ProtocolDraft& draft, const PluginNames& plugins,
    const std::string& everywhere) {
    const std::string_view name = protocol.name;
    const bool has_web_plugin = plugins.contains(fmt::format("rabbitmq_web_{}", name));
    const bool has_plugin = has_web_plugin || plugins.contains(fmt::format("rabbitmq_{}", name));
    std::vector<ProtocolListener> all;
    const auto add = [&](const ProtocolDraft::Addresses& addresses, const char* kind, bool tls) {
        if (!addresses) return;
        for (const auto& [word, address] : *addresses)
            all.push_back({fmt::format("{}.listeners.{}.{}", name, kind, word), address, tls});
    };
    const auto add_web = [&](const ProtocolDraft::WebAddress& web, const char* kind, bool tls) {
        if (web.is_off || (!web.port && (tls || !has_web_plugin))) return;
        const ListenAddress address{
            web.ip.empty() ? everywhere : web.ip, web.port.value_or(protocol.protocol->web)};
        all.push_back({fmt::format("web_{}.{}.port", name, kind), address, tls, true});
    };
    add(draft.tcp, "tcp", false);
    add(draft.ssl, "ssl", true);
    add_web(draft.web_tcp, "tcp", false);
    add_web(draft.web_ssl, "ssl", true);
    if (!draft.tcp && (has_plugin || (draft.enabled.value_or(false) && all.empty())))
        all.insert(
            all.begin(),
            {fmt::format("{}.listeners.tcp.default", name),
             {everywhere, protocol.protocol->plain}});
    return all;
}

/// Returns why the listeners must stay closed, or an empty string.
std::string obstacle_to(const Feature& protocol, const ProtocolPorts& ports, const Config& config) {
    if (!is_built(protocol.option)) return missing_part(protocol.option);
    for (const ProtocolListener& one : ports.listeners) {
        if (!one.tls) continue;
        std::string fault = fault_of(one.is_web ? ports.web_tls : config.tls);
        if (!fault.empty()) return fault;
    }
    return {};
}

}  // namespace

Result<void> reject_value(Draft& draft, std::string_view key, std::string fault) {
    if (key.starts_with("web_")) key.remove_prefix(4);
    const Feature* const protocol = find_protocol(key.substr(0, key.find('.')));
    if (!protocol) return Error{ErrorKind::invalid, std::move(fault)};
    draft.protocols[std::string(protocol->name)].is_invalid = true;
    warn_closed(draft.config, *protocol, fault);
    return {};
}

void finish_protocols(Draft& draft, const PluginNames& plugins, bool ephemeral) {
    Config& config = draft.config;
    std::vector<std::string> held_back;
    std::vector<std::string> remedies;
    // The warnings name STOMP before MQTT, which is the reverse of the order in which they start.
    for (const Feature* const feature : std::vector(features().rbegin(), features().rend())) {
        if (!feature->protocol) continue;
        const Feature& protocol = *feature;
        const std::string name(protocol.name);
        const ProtocolDraft& given = draft.protocols[name];
        ProtocolPorts& ports = config.protocols[name] = given.ports;
        ports.web_tls = finished(draft.tls_of("web_" + name + ".ssl"));
        if (given.is_invalid || given.enabled == false) continue;
        ports.listeners =
            wanted_listeners(protocol, given, plugins, ephemeral ? "127.0.0.1" : "::");
        if (ports.listeners.empty()) continue;
        if (const std::string fault = obstacle_to(protocol, ports, config); !fault.empty()) {
            warn_closed(config, protocol, fault);
            ports.listeners.clear();
        } else if (!given.enabled && predates_protocols(config.data_dir)) {
            held_back.emplace_back(protocol.name);
            remedies.push_back(fmt::format("{}.enabled = true", protocol.name));
            ports.listeners.clear();
        }
    }
    if (held_back.empty()) return;
    config.warnings.push_back(fmt::format(
        "the listeners of {} stay closed, because {} has the data of a version that ignored them; "
        "to open them, set {}",
        fmt::join(held_back, " and "),
        config.data_dir.string(),
        fmt::join(remedies, " and ")));
}

}  // namespace lvt::broker
