#include "broker/amqp_client/amqp_url.h"

#include "cluster/outbound/url.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace lvt::broker {
namespace {

constexpr std::uint16_t kTlsPort = 5671;

Error invalid(ByteView what, ByteView text) {
    return Error{ErrorKind::invalid, fmt::format("{} in the URL: '{}'", what, text)};
}

Error broken_escape() { return Error{ErrorKind::invalid, "broken percent escape in the URL"}; }

template <class Number>
bool take_number(ByteView text, Number& number) {
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
    return parsed.ec == std::errc{} && parsed.ptr == text.data() + text.size();
}

Result<void> take_part(std::optional<ByteView> text, Bytes& part) {
    if (!text) return {};
    if (!has_valid_percent_escapes(*text)) return broken_escape();
    part = percent_decoded(*text);
    return {};
}

Result<void> take_parameter(ByteView text, AmqpUrl& url) {
    const std::size_t equals = text.find('=');
    const ByteView name = text.substr(0, equals);
    Bytes value;
    if (equals != ByteView::npos) LVT_TRY(take_part(text.substr(equals + 1), value));
    const std::optional<bool> valid = set_url_option(name, value, url);
    if (!valid) return invalid("unknown parameter", name);
    if (!*valid) return invalid("bad value of a parameter", name);
    return {};
}

Result<void> take_parameters(ByteView text, AmqpUrl& url) {
    while (!text.empty()) {
        const std::size_t end = std::min(text.find('&'), text.size());
        LVT_TRY(take_parameter(text.substr(0, end), url));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return {};
}

}  // namespace

std::optional<bool> set_url_option(ByteView name, const Bytes& value, AmqpUrl& url) {
    if (name == "heartbeat") return take_number(value, url.heartbeat.emplace());
    if (name == "channel_max") return take_number(value, url.channel_max);
    if (name == "frame_max") return take_number(value, url.frame_max);
    if (name == "connection_timeout") return take_number(value, url.connection_timeout_ms);
    if (name == "depth") return take_number(value, url.depth);
    if (name == "auth_mechanism") {
        for (const ByteView known : {"PLAIN", "AMQPLAIN", "EXTERNAL"})
            if (equal_ignoring_case(value, known)) url.mechanism = known;
        return equal_ignoring_case(value, url.mechanism);
    }
    if (name == "verify") {
        url.verify = value != "verify_none";
        return !url.verify || value == "verify_peer";
    }
    // RabbitMQ's guides have this option of servers in URIs, where it means nothing.
    if (name == "fail_if_no_peer_cert") return true;
    if (name == "server_name_indication" && value == "disable") return url.sends_no_name = true;
    Bytes* const text = name == "cacertfile"               ? &url.cacertfile
                        : name == "certfile"               ? &url.certfile
                        : name == "keyfile"                ? &url.keyfile
                        : name == "password"               ? &url.key_password
                        : name == "server_name_indication" ? &url.server_name
                                                           : nullptr;
    if (!text) return std::nullopt;
    *text = value;
    return true;
}

Result<AmqpUrl> parse_amqp_url(ByteView text) {
    if (!text.starts_with("amqp://") && !text.starts_with("amqps://"))
        return Error{ErrorKind::invalid, "only amqp:// and amqps:// URLs are understood"};
    const std::optional<Url> parts = parse_url(text);
    // What stands in the place of the host and the port may be a password, so it is not quoted.
    if (!parts)
        return Error{
            ErrorKind::invalid,
            "bad port or host in the URL; write '/' as %2F and '?' as %3F in a password"};
    AmqpUrl url;
    url.tls = parts->scheme == "amqps";
    if (url.tls) url.port = kTlsPort;
    if (parts->port != 0) url.port = parts->port;
    if (!parts->host.empty()) url.host = parts->host;
    LVT_TRY(take_part(parts->user, url.user));
    LVT_TRY(take_part(parts->password, url.password));
    // A bare "/" at the end names the default one, as most clients read it.
    if (parts->path.size() > 1) LVT_TRY(take_part(parts->path.substr(1), url.virtual_host));
    LVT_TRY(take_parameters(parts->query, url));
    return url;
}

}  // namespace lvt::broker
