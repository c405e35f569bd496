#include "broker/service/protocol_listeners.h"

#include "broker/websocket/websocket_session.h"

#include <algorithm>

namespace lvt::broker {

Result<void> listen_for_protocol(
    NodeContext& node, const std::string& name, const SessionFactory& make_session,
    WebSocketOptions web) {
    ProtocolPorts& ports = node.config.protocols[name];
    web.path = ports.web_path;
    web.connections_max = ports.web_connections_max;
    const ClientPorts::Protocol plain{
        .name = name,
        .keys = {},
        .make_session = make_session,
        .is_proxied = ports.proxy_protocol,
        .yields_memory = true};
    const ClientPorts::Protocol wrapped{
        .name = name,
        .keys = {},
        .make_session = over_websocket(std::move(web), make_session),
        .is_proxied = ports.web_proxy_protocol,
        .is_web = true,
        .tls = &ports.web_tls,
        .yields_memory = true};
    const auto open = [&node, plain, wrapped](const ProtocolListener& one) -> Result<void> {
        const Result<void> bound =
            node.clients.listen({one.address}, one.tls, one.is_web ? wrapped : plain, one.key);
        if (bound.has_value()) return {};
        return Error{ErrorKind::invalid, one.key + ": " + bound.error().message};
    };
    for (const ProtocolListener& one : ports.listeners) LVT_TRY(open(one));
    node.protocol_ports[name] = [&node, &current = ports.listeners, open](
                                    const std::vector<ProtocolListener>& wanted) -> Result<void> {
        std::erase_if(current, [&](const ProtocolListener& one) {
            if (std::ranges::contains(wanted, one.key, &ProtocolListener::key)) return false;
            node.clients.close_port(one.key);
            return true;
        });
        for (const ProtocolListener& one : wanted) {
            if (std::ranges::contains(current, one.key, &ProtocolListener::key)) continue;
            LVT_TRY(open(one));
            current.push_back(one);
        }
        return {};
    };
    return {};
}

}  // namespace lvt::broker
