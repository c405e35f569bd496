#include "broker/amqp_client/amqp_url.h"

#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace lvt::broker {
namespace {

constexpr ByteView kScheme = "amqp://";
constexpr ByteView kTlsScheme = "amqps://";
constexpr std::uint16_t kTlsPort = 5671;

Error invalid(ByteView what, ByteView text) {
    return Error{ErrorKind::invalid, fmt::format("{} in the URL: '{}'", what, text)};
}

Error broken_escape() { return Error{ErrorKind::invalid, "broken percent escape in the URL"}; }

Result<Bytes> unescaped(ByteView text) {
    if (!has_valid_percent_escapes(text)) return broken_escape();
    return percent_decoded(text);
}

template <class Number>
bool take_number(ByteView text, Number& number) {
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
    return parsed.ec == std::errc{} && parsed.ptr == text.data() + text.size();
}

Result<void> take_credentials(ByteView text, AmqpUrl& url) {
    const std::size_t colon = text.find(':');
    Result<Bytes> user = unescaped(text.substr(0, colon));
    if (user.has_error()) return std::move(user).error();
    url.user = std::move(*user);
    if (colon == ByteView::npos) return {};
    Result<Bytes> password = unescaped(text.substr(colon + 1));
    if (password.has_error()) return std::move(password).error();
    url.password = std::move(*password);
    return {};
}

Result<void> take_address(ByteView text, AmqpUrl& url) {
    const bool bracketed = text.starts_with('[');
    const std::size_t host_end = bracketed ? text.find(']') : text.find(':');
    if (bracketed && host_end == ByteView::npos) return invalid("'[' without ']'", text);
    const ByteView host = bracketed ? text.substr(1, host_end - 1) : text.substr(0, host_end);
    if (!host.empty()) url.host = host;
    if (host_end == ByteView::npos) return {};
    ByteView port = text.substr(bracketed ? host_end + 1 : host_end);
    if (port.empty()) return {};
    if (!port.starts_with(':')) return invalid("something after ']'", text);
    port.remove_prefix(1);
    // Without the host, as in "amqp://user:password", the port would be the password.
    if (!take_number(port, url.port) || url.port == 0) return invalid("bad port", host);
    return {};
}

Result<void> take_parameter(ByteView text, AmqpUrl& url) {
    const std::size_t equals = text.find('=');
    const ByteView name = text.substr(0, equals);
    Result<Bytes> value =
        unescaped(equals == ByteView::npos ? ByteView() : text.substr(equals + 1));
    if (value.has_error()) return std::move(value).error();
    const std::optional<bool> valid = set_url_option(name, *value, url);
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
    AmqpUrl url;
    url.tls = text.starts_with(kTlsScheme);
    if (!url.tls && !text.starts_with(kScheme))
        return Error{ErrorKind::invalid, "only amqp:// and amqps:// URLs are understood"};
    if (url.tls) url.port = kTlsPort;
    ByteView rest = text.substr(url.tls ? kTlsScheme.size() : kScheme.size());
    // Such a password would be taken for a port, a path or a query, and be quoted in an error.
    const ByteView authority = rest.substr(0, rest.find_first_of("/?"));
    if (authority.find('@') == ByteView::npos && rest.find('@') != ByteView::npos &&
        authority.find(':') != ByteView::npos &&
        authority.find_first_not_of("0123456789", authority.rfind(':') + 1) != ByteView::npos)
        return Error{ErrorKind::invalid, "write '/' as %2F and '?' as %3F in a password"};
    if (const std::size_t mark = rest.find('?'); mark != ByteView::npos) {
        LVT_TRY(take_parameters(rest.substr(mark + 1), url));
        rest = rest.substr(0, mark);
    }
    const std::size_t slash = rest.find('/');
    if (slash != ByteView::npos) {
        Result<Bytes> virtual_host = unescaped(rest.substr(slash + 1));
        if (virtual_host.has_error()) return std::move(virtual_host).error();
        // A bare "/" at the end names the default one, as most clients read it.
        if (!virtual_host->empty()) url.virtual_host = std::move(*virtual_host);
        rest = rest.substr(0, slash);
    }
    if (const std::size_t at = rest.rfind('@'); at != ByteView::npos) {
        LVT_TRY(take_credentials(rest.substr(0, at), url));
        rest.remove_prefix(at + 1);
    }
    LVT_TRY(take_address(rest, url));
    return url;
}

}  // namespace lvt::broker
