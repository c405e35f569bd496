#include "broker/config/load/protocol_ports.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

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

/// Returns a line for each reason why the listeners cannot be opened.
std::string fault_of_listeners(
    const std::string& name, const ProtocolDraft& given, const Config& config) {
    const ProtocolPorts& ports = config.protocol(name);
    std::string lines;
    if (std::ranges::any_of(ports.listeners, &ProtocolListener::is_web) &&
        !ports.web_tls.identity.certfile.empty() && !given.web_ssl.port && !given.web_ssl.is_off)
        lines = fmt::format("web_{0}.ssl.certfile: has no effect without web_{0}.ssl.port\n", name);
    for (const ProtocolListener& one : ports.listeners) {
        const std::string fault = one.tls ? fault_of(one.is_web ? ports.web_tls : config.tls) : "";
        if (!fault.empty()) lines += fault + '\n';
    }
    return lines;
}

}  // namespace

Result<void> finish_protocols(Draft& draft, const PluginNames& plugins, bool ephemeral) {
    std::string faults;
    for (const Feature* const feature : features()) {
        if (!feature->protocol) continue;
        const std::string name(feature->name);
        const ProtocolDraft& given = draft.protocols[name];
        ProtocolPorts& ports = draft.config.protocols[name] = given.ports;
        ports.web_tls = finished(draft.tls_of("web_" + name + ".ssl"));
        if (given.enabled == false) continue;
        ports.listeners =
            wanted_listeners(*feature, given, plugins, ephemeral ? "127.0.0.1" : "::");
        faults += fault_of_listeners(name, given, draft.config);
    }
    if (faults.empty()) return {};
    return Error{ErrorKind::invalid, faults};
}

}  // namespace lvt::broker
