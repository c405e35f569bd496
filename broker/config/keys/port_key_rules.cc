// The keys of the ports of features, which have the same form for all.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"

namespace lvt::broker {
namespace {

Expected take_no_listeners(const std::string& value, ProtocolDraft::Addresses& addresses) {
    Expected expected = take_none(value);
    if (expected.empty()) addresses.emplace();
    return expected;
}

Expected take_listener(
    const std::string& name, const std::string& value, ProtocolDraft::Addresses& addresses) {
    if (!addresses) addresses.emplace();
    return parse_listen_address(value, (*addresses)[name]);
}

Expected take_web_listener(const std::string& value, ProtocolDraft::WebAddress& web) {
    web.is_off = value == "none";
    if (web.is_off) return {};
    ListenAddress address;
    Expected expected = parse_listen_address(value, address);
    if (!expected.empty()) return expected;
    web.ip = address.host;
    web.port = address.port;
    return {};
}

Expected take_web_port(const std::string& value, ProtocolDraft::WebAddress& web) {
    web.is_off = false;
    return take_port(value, web.port);
}

Expected take_web_path(const std::string& value, std::string& path) {
    return value.starts_with('/') ? take_text(value, kPathMax, path) : "a path that starts with /";
}

#define TAKE(expression)                                                                        \
    nullptr, [](Draft& d, [[maybe_unused]] const std::string& name, const std::string& value) { \
        [[maybe_unused]] ProtocolDraft& p = d.protocols[d.section];                             \
        return expression;                                                                      \
    }

constexpr KeyRule kProtocolKeys[] = {
    {"{}.enabled", TAKE(parse_boolean(value, p.enabled.emplace()))},
    {"{}.listeners.tcp", TAKE(take_no_listeners(value, p.tcp))},
    {"{}.listeners.tcp.$", TAKE(take_listener(name, value, p.tcp))},
    {"{}.listeners.ssl", TAKE(take_no_listeners(value, p.ssl))},
    {"{}.listeners.ssl.$", TAKE(take_listener(name, value, p.ssl))},
    {"{}.proxy_protocol", TAKE(parse_boolean(value, p.ports.proxy_protocol))},
    {"{}.max_connections",
     TAKE(take_count_limit(value, d.config.rules.limits.connections_of_protocol[d.section]))},
    {"web_{}.port", TAKE(take_web_port(value, p.web_tcp))},
    {"web_{}.tcp.port", TAKE(take_web_port(value, p.web_tcp))},
    {"web_{}.tcp.ip", TAKE(take_address(value, p.web_tcp.ip))},
    {"web_{}.tcp.listener", TAKE(take_web_listener(value, p.web_tcp))},
    {"web_{}.ssl.port", TAKE(take_web_port(value, p.web_ssl))},
    {"web_{}.ssl.ip", TAKE(take_address(value, p.web_ssl.ip))},
    {"web_{}.ssl.listener", TAKE(take_web_listener(value, p.web_ssl))},
    {"web_{}.ws_path", TAKE(take_web_path(value, p.ports.web_path))},
    {"web_{}.proxy_protocol", TAKE(parse_boolean(value, p.ports.web_proxy_protocol))},
    {"web_{}.max_connections", TAKE(take_count_limit(value, p.ports.web_connections_max))},
    {"web_{}.tcp.max_connections", TAKE(take_count_limit(value, p.ports.web_connections_max))},
    {"web_{}.ssl.max_connections", TAKE(take_count_limit(value, p.ports.web_connections_max))},
};

#undef TAKE

#define TAKE(take, member)                                                \
    nullptr, [](Draft& d, const std::string&, const std::string& value) { \
        return take(value, d.http_ports[d.section].member);               \
    }

constexpr KeyRule kHttpPortKeys[] = {
    {"{}.tcp.port", TAKE(take_port, port)},
    {"{}.tcp.ip", TAKE(take_address, ip)},
    {"{}.ssl.port", TAKE(take_port, tls_port)},
    {"{}.ssl.ip", TAKE(take_address, tls_ip)},
};

#undef TAKE

}  // namespace

void add_port_key_rules(std::vector<KeyRule>& out) {
    for (const Feature* const one : features()) {
        if (one->protocol) add_section_rules(out, kProtocolKeys, std::string(one->name));
        if (one->has_http_ports) add_section_rules(out, kHttpPortKeys, std::string(one->name));
    }
}

}  // namespace lvt::broker
