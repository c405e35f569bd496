// The keys of the listeners of STOMP and MQTT, which have the same form for both.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"

#include <fmt/format.h>

#include <deque>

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

Expected take_web_path(const std::string& value, std::string& path) {
    return value.starts_with('/') ? take_text(value, kPathMax, path) : "a path that starts with /";
}

Expected take_connection_limit(const std::string& value, std::optional<std::uint32_t>& limit) {
    limit.reset();
    if (means_no_limit(value)) return {};
    return take_integer(value, 0, std::numeric_limits<std::int32_t>::max(), limit.emplace());
}

/// `{}` in the pattern stands for the protocol.
struct ProtocolKey {
    std::string_view pattern;
    Expected (*take)(ProtocolDraft& draft, const std::string& name, const std::string& value);
};

#define TAKE(expression)                                                                  \
    [](ProtocolDraft& p, const std::string& name, const std::string& value) -> Expected { \
        static_cast<void>(name);                                                          \
        return expression;                                                                \
    }

constexpr ProtocolKey kProtocolKeys[] = {
    {"{}.enabled", TAKE(parse_boolean(value, p.enabled.emplace()))},
    {"{}.listeners.tcp", TAKE(take_no_listeners(value, p.tcp))},
    {"{}.listeners.tcp.$", TAKE(take_listener(name, value, p.tcp))},
    {"{}.listeners.ssl", TAKE(take_no_listeners(value, p.ssl))},
    {"{}.listeners.ssl.$", TAKE(take_listener(name, value, p.ssl))},
    {"{}.proxy_protocol", TAKE(parse_boolean(value, p.ports.proxy_protocol))},
    {"web_{}.port", TAKE(take_port(value, p.web_tcp.port))},
    {"web_{}.tcp.port", TAKE(take_port(value, p.web_tcp.port))},
    {"web_{}.tcp.ip", TAKE(take_address(value, p.web_tcp.ip))},
    {"web_{}.tcp.listener", TAKE(take_web_listener(value, p.web_tcp))},
    {"web_{}.ssl.port", TAKE(take_port(value, p.web_ssl.port))},
    {"web_{}.ssl.ip", TAKE(take_address(value, p.web_ssl.ip))},
    {"web_{}.ssl.listener", TAKE(take_web_listener(value, p.web_ssl))},
    {"web_{}.ws_path", TAKE(take_web_path(value, p.ports.web_path))},
    {"web_{}.proxy_protocol", TAKE(parse_boolean(value, p.ports.web_proxy_protocol))},
    {"web_{}.max_connections", TAKE(take_connection_limit(value, p.ports.web_connections_max))},
    {"web_{}.tcp.max_connections", TAKE(take_connection_limit(value, p.ports.web_connections_max))},
    {"web_{}.ssl.max_connections", TAKE(take_connection_limit(value, p.ports.web_connections_max))},
};

#undef TAKE

template <ProtocolDraft Draft::*Protocol, std::size_t Key>
Expected take_protocol_key(Draft& draft, const std::string& name, const std::string& value) {
    return kProtocolKeys[Key].take(draft.*Protocol, name, value);
}

struct ProtocolRules {
    /// The rules refer to these strings.
    std::deque<std::string> patterns;
    std::vector<KeyRule> rules;

    ProtocolRules() {
        constexpr std::make_index_sequence<std::size(kProtocolKeys)> kEach;
        add<&Draft::stomp_ports>("stomp", kEach);
        add<&Draft::mqtt_ports>("mqtt", kEach);
    }

    template <ProtocolDraft Draft::*Protocol, std::size_t... Key>
    void add(std::string_view protocol, std::index_sequence<Key...> /*keys*/) {
        const auto pattern = [&](std::string_view form) -> const std::string& {
            return patterns.emplace_back(fmt::format(fmt::runtime(form), protocol));
        };
        (rules.push_back(
             {pattern(kProtocolKeys[Key].pattern), nullptr, take_protocol_key<Protocol, Key>}),
         ...);
    }
};

}  // namespace

std::span<const KeyRule> protocol_key_rules() {
    static const ProtocolRules kAll;
    return kAll.rules;
}

}  // namespace lvt::broker
