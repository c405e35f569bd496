// What settings and answers mean for the HTTP client: no libcurl here.
#include "cluster/discovery/http_client.h"
#include "cluster/discovery/redaction.h"
#include "cluster/outbound/url.h"
#include "protocol/base/text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/prov_ssl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

namespace lvt::discovery {
namespace {

constexpr std::string_view kOfServers = "it is for servers";
constexpr std::string_view kFiles = "PEM files are read and nothing else";
constexpr std::string_view kFixed = "libcurl's way is fixed";

constexpr SettingSpec kTls[] = {
    {.name = "verify",
     .kind = SettingKind::choice,
     .fallback = "verify_peer",
     .choices = "verify_peer|verify_none"},
    {.name = "cacertfile"},
    {.name = "certfile"},
    {.name = "keyfile"},
    {.name = "password", .secret = true},
    {.name = "versions", .kind = SettingKind::list},
    {.name = "ciphers", .kind = SettingKind::list},
    {.name = "fail_if_no_peer_cert", .idle = kOfServers},
    {.name = "dh", .idle = kOfServers},
    {.name = "dhfile", .idle = kOfServers},
    {.name = "cert", .idle = kFiles},
    {.name = "cacerts", .kind = SettingKind::map, .idle = kFiles},
    {.name = "key", .kind = SettingKind::map, .secret = true, .idle = kFiles},
    {.name = "depth", .idle = kFixed},
    {.name = "crl_check", .idle = kFixed},
    {.name = "psk_identity", .idle = kFixed},
    {.name = "reuse_sessions", .idle = kFixed},
    {.name = "secure_renegotiate", .idle = kFixed},
    {.name = "log_alert", .idle = kFixed},
};

/// RabbitMQ's default port for a proxy is 80, libcurl's 1080.
std::string with_port(const std::string& proxy) {
    const std::string text = proxy.contains("://") ? proxy : "http://" + proxy;
    const std::optional<Url> url = parse_url(text);
    if (proxy.empty() || !url || url->port != 0) return proxy;
    return std::string(trimmed(text, "/")) + ":80";
}

}  // namespace

std::span<const SettingSpec> tls_settings() { return kTls; }

Result<ClientTls> tls_options(const Settings& settings) {
    ClientTls out;
    out.verify_peer = settings.text("verify") == "verify_peer";
    out.cacertfile = settings.text("cacertfile");
    out.certfile = settings.text("certfile");
    out.keyfile = settings.text("keyfile");
    out.key_password = settings.text("password");
    out.ciphers = fmt::to_string(fmt::join(settings.list("ciphers"), ":"));
    for (const char* name : {"cacertfile", "certfile", "keyfile"}) {
        const std::string path = settings.text(name);
        if (!path.empty() && ::access(path.c_str(), R_OK) != 0)
            return Error{
                ErrorKind::invalid,
                fmt::format(
                    "{}: {}: {}",
                    settings.key(name),
                    path,
                    std::generic_category().message(errno))};
    }
    const std::vector<std::string> versions = settings.list("versions");
    const bool allows_1_2 = versions.empty() || std::ranges::contains(versions, "tlsv1.2");
    const bool allows_1_3 = versions.empty() || std::ranges::contains(versions, "tlsv1.3");
    if (!allows_1_2 && !allows_1_3)
        return Error{
            ErrorKind::invalid,
            fmt::format(
                "{}: expected tlsv1.2 or tlsv1.3, got '{}'",
                settings.key("versions.$"),
                versions.front())};
    if (!allows_1_2) out.version_min = TLS1_3_VERSION;
    if (!allows_1_3) out.version_max = TLS1_2_VERSION;
    return out;
}

HttpOptions http_options(const Settings& formation, ClientTls tls) {
    HttpOptions out;
    out.tls = std::move(tls);
    out.http_proxy = with_port(formation.text("proxy.http_proxy"));
    out.https_proxy = with_port(formation.text("proxy.https_proxy"));
    out.proxy_exclusions = formation.list("proxy.proxy_exclusions");
    return out;
}

DiscoveryError fault_of(std::string_view what, const HttpResponse& response) {
    const int status = response.status;
    std::string message = fmt::format("{}: status {}", what, status);
    if (status >= 300 && status < 400) {
        const auto location = response.headers.find("location");
        if (location != response.headers.end())
            message += fmt::format(" to {}", redacted_url(location->second));
    } else if (!response.body.empty()) {
        message += fmt::format(": {}", redacted_body(response.body, 300));
    }
    return {Failure::transient, std::move(message), status};
}

DiscoveryError nonsense(std::string_view what, const HttpResponse& response) {
    return transient(
        fmt::format("{}: unexpected response: {}", what, redacted_body(response.body, 300)));
}

std::string url_escaped(std::string_view text) { return percent_encoded(text, "~"); }

}  // namespace lvt::discovery
