#include "broker/logins/oauth2/oauth2_settings.h"

#include "broker/config/host/text_file.h"
#include "broker/config/syntax/conf_file.h"
#include "broker/config/values.h"
#include "cluster/outbound/uri_secrets.h"
#include "protocol/base/split.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

namespace lvt::broker {
namespace {

constexpr std::size_t kKeyFileBytesMax = 1024 * 1024;
constexpr std::int64_t kOAuthSecondsMax = 7 * 24 * 3600;
constexpr std::int64_t kOutageGraceMsMax = std::int64_t{365} * 24 * 3600 * 1000;

/// The keys as a tree of their words. It remembers which have been read.
struct KeyTree {
    /// The order is numeric for the words of a list: "2" comes before "10".
    struct ByLength {
        bool operator()(const std::string& left, const std::string& right) const {
            return left.size() != right.size() ? left.size() < right.size() : left < right;
        }
    };

    /// These two are null unless a key ends here.
    const std::string* key = nullptr;
    const LoginSetting* setting = nullptr;
    bool is_read = false;
    std::map<std::string, KeyTree, ByLength> below;

    KeyTree& operator[](const std::string& word) { return below[word]; }

    std::optional<std::string> value() {
        is_read = true;
        return setting ? std::optional(setting->value) : std::nullopt;
    }
    void read(std::string& out) { out = value().value_or(out); }
    std::vector<std::string> list() {
        std::vector<std::string> values;
        for (auto& [word, item] : below)
            if (item.setting) values.push_back(*item.value());
        return values;
    }
    /// Requires that a key ends here.
    Error fault(std::string_view why) const {
        return {ErrorKind::invalid, fmt::format("{}: {}: {}", setting->source, *key, why)};
    }
    Result<void> check(const Expected& expected) const {
        if (expected.empty()) return {};
        return fault(
            fmt::format("expected {}, got '{}'", expected, hide_passwords(setting->value)));
    }
    Result<void> read(bool& out) {
        return value() ? check(parse_boolean(setting->value, out)) : Result<void>();
    }
    Result<void> read_seconds(std::int64_t min, Milliseconds& out) {
        std::int64_t seconds = 0;
        if (!value()) return {};
        LVT_TRY(check(parse_integer(setting->value, min, kOAuthSecondsMax, seconds)));
        out = std::chrono::seconds(seconds);
        return {};
    }
    Result<void> read_url(std::string& out) {
        if (!value()) return {};
        out = setting->value;
        return check(is_safe_key_url(out) ? "" : "an https:// URL");
    }
    void report_unread(std::vector<std::string>& lines) const {
        if (setting && !is_read) lines.push_back(fault("it has no effect").message);
        for (const auto& [word, item] : below) item.report_unread(lines);
    }
};

Result<void> read_static_keys(KeyTree& keys, OAuthProvider& out) {
    for (auto& [id, item] : keys.below) {
        // The terms of advanced.config contain the key itself instead of a path.
        KeyTree& given = item.setting ? item : item["secret"];
        if (!given.value()) continue;
        const std::string& value = given.setting->value;
        Result<SigningKey> key = item.setting ? read_key_file(value) : SigningKey::parse(value);
        if (key.has_error()) return given.fault(key.error().message);
        out.keys.emplace(id, std::move(*key));
        if (item.setting) out.key_files[id] = value;
    }
    return {};
}

Result<void> read_https(KeyTree& https, OAuthProvider& out) {
    if (KeyTree& file = https["cacertfile"]; file.value()) {
        out.cacertfile = file.setting->value;
        const Result<std::string> text = read_text_file(out.cacertfile, 16 * kKeyFileBytesMax);
        if (text.has_error()) return file.fault(text.error().message);
    }
    for (const char* const word : {"peer_verification", "verify"}) {
        KeyTree& verify = https[word];
        if (!verify.value()) continue;
        std::size_t choice = 0;
        LVT_TRY(verify.check(
            parse_choice(verify.setting->value, {"verify_peer", "verify_none"}, choice)));
        out.verifies_peer = choice == 0;
    }
    return {};
}

Result<void> read_discovery_checks(KeyTree& discovery, OAuthProvider& out) {
    LVT_TRY(discovery["verify_issuer"].read(out.verifies_discovered_issuer));
    KeyTree& endpoints = discovery["verify_https_endpoints"];
    if (!endpoints.setting) return {};
    bool verifies = true;
    LVT_TRY(endpoints.read(verifies));
    out.verified_endpoints = {
        "jwks_uri", "authorization_endpoint", "token_endpoint", "end_session_endpoint"};
    if (!verifies) out.verified_endpoints.clear();
    return {};
}

std::string discovery_url(KeyTree& keys, std::string_view issuer) {
    std::string path = ".well-known/openid-configuration";
    keys["discovery_endpoint_path"].read(path);
    std::string url = fmt::format("{}/{}", trimmed(issuer, "/"), trimmed(path, "/"));
    for (auto& [name, item] : keys["discovery_endpoint_params"].below) {
        if (!item.setting) continue;
        url += url.find('?') == std::string::npos ? '?' : '&';
        url += fmt::format("{}={}", percent_encoded(name), percent_encoded(*item.value()));
    }
    return url;
}

/// `prefix` is the part of the provider's keys before "issuer".
Result<OAuthProvider> read_provider(KeyTree& keys, std::string_view prefix) {
    OAuthProvider out;
    LVT_TRY(keys["jwks_url"].read_url(out.jwks_uri));
    LVT_TRY(keys["jwks_uri"].read_url(out.jwks_uri));
    LVT_TRY(keys["issuer"].read_url(out.issuer));
    if (!out.issuer.empty()) out.discovery_url = discovery_url(keys, out.issuer);
    if (!out.jwks_uri.empty()) out.discovery_url.clear();
    out.additional_issuers = keys["additional_issuers"].list();
    LVT_TRY(keys["verify_issuer"].read(out.verifies_issuer));
    LVT_TRY(read_discovery_checks(keys["discovery"], out));
    LVT_TRY(read_https(keys["https"], out));
    LVT_TRY(read_static_keys(keys["signing_keys"], out));
    keys["default_key"].read(out.default_key);
    // The list says what is allowed, so one algorithm that the broker has is enough.
    Result<void> unusable;
    for (auto& [number, item] : keys["algorithms"].below) {
        if (!item.value()) continue;
        if (is_signature_algorithm(item.setting->value))
            out.algorithms.insert(item.setting->value);
        else
            unusable = item.check("an algorithm such as RS256");
    }
    if (out.algorithms.empty()) LVT_TRY(unusable);
    // The web page's login uses these.
    for (const char* word : {"authorization_endpoint", "token_endpoint", "end_session_endpoint"})
        keys[word].is_read = true;
    if (out.keys.empty() && out.issuer.empty() && out.jwks_uri.empty())
        return Error{
            ErrorKind::invalid,
            fmt::format("{0}issuer, {0}jwks_uri or {0}signing_keys.ID must be set", prefix)};
    return out;
}

Result<void> read_aliases(KeyTree& aliases, ResourceServer& out) {
    if (!aliases.below.empty()) out.scope_aliases.clear();
    for (auto& [word, item] : aliases.below) {
        if (item.setting) out.scope_aliases[word] = *item.value();
        KeyTree& alias = item["alias"];
        KeyTree& scope = item["scope"];
        if (alias.setting && !scope.setting) return alias.fault("the key .scope is missing");
        if (scope.setting && !alias.setting) return scope.fault("the key .alias is missing");
        if (alias.setting) out.scope_aliases[*alias.value()] = *scope.value();
    }
    return {};
}

/// Overrides the fields of `out` for which there are keys.
Result<void> read_server(KeyTree& keys, ResourceServer& out) {
    keys["resource_server_type"].read(out.type);
    LVT_TRY(keys["verify_aud"].read(out.verifies_audience));
    LVT_TRY(keys["require_exp"].read(out.requires_expiry));
    if (const auto prefix = keys["scope_prefix"].value()) out.scope_prefix = *prefix;
    if (const auto claims = keys["additional_scopes_key"].value()) {
        const std::vector<std::string_view> paths = split(*claims, ' ');
        out.scope_claims.assign(paths.begin(), paths.end());
    }
    if (auto claims = keys["preferred_username_claims"].list(); !claims.empty())
        out.username_claims = std::move(claims);
    return read_aliases(keys["scope_aliases"], out);
}

Result<void> read_servers(KeyTree& root, OAuthSettings& out) {
    ResourceServer common;
    root["resource_server_id"].read(common.id);
    root["default_oauth_provider"].read(common.provider);
    common.scope_prefix = common.id + ".";
    LVT_TRY(read_server(root, common));
    if (!common.id.empty()) out.servers.push_back(common);
    for (auto& [word, keys] : root["resource_servers"].below) {
        ResourceServer server = common;
        server.id = keys["id"].value().value_or(word);
        if (!root["scope_prefix"].setting) server.scope_prefix = server.id + ".";
        keys["oauth_provider_id"].read(server.provider);
        LVT_TRY(read_server(keys, server));
        std::erase_if(out.servers, [&](const auto& other) { return other.id == server.id; });
        out.servers.push_back(std::move(server));
    }
    if (!out.servers.empty()) return {};
    return Error{ErrorKind::invalid, "auth_oauth2.resource_server_id must be set"};
}

}  // namespace

Result<OAuthSettings> parse_oauth_settings(const LoginSettings& given) {
    KeyTree all;
    for (const auto& [key, setting] : given) {
        KeyTree* node = &all;
        for (const std::string& word : split_key(key)) node = &(*node)[word];
        node->key = &key;
        node->setting = &setting;
    }
    KeyTree& root = all["auth_oauth2"];
    OAuthSettings out;
    LVT_TRY(root["expiry_grace"].read_seconds(0, out.expiry_grace));
    LVT_TRY(root["jwks_max_age"].read_seconds(1, out.keys_max_age));
    LVT_TRY(root["jwks_timeout"].read_seconds(1, out.request_timeout));
    if (KeyTree& grace = all["auth_cache"]["outage_grace"]; grace.value()) {
        std::int64_t ms = 0;
        LVT_TRY(grace.check(parse_integer(grace.setting->value, 0, kOutageGraceMsMax, ms)));
        out.outage_grace = Milliseconds(ms);
    }
    LVT_TRY(read_servers(root, out));
    for (const ResourceServer& server : out.servers) {
        const std::string& name = server.provider;
        if (out.providers.contains(name)) continue;
        LVT_TRY_ASSIGN(
            OAuthProvider provider,
            name.empty() ? read_provider(root, "auth_oauth2.")
                         : read_provider(
                               root["oauth_providers"][name],
                               fmt::format("auth_oauth2.oauth_providers.{}.", name)));
        out.providers.emplace(name, std::move(provider));
    }
    root.report_unread(out.warnings);
    return out;
}

Result<SigningKey> read_key_file(const std::string& path) {
    LVT_TRY_ASSIGN(const std::string text, read_text_file(path, kKeyFileBytesMax));
    return SigningKey::parse(text);
}

bool is_safe_key_url(std::string_view url) {
    if (url.starts_with("https://")) return true;
    for (const std::string_view host : {"http://127.0.0.1", "http://localhost", "http://[::1]"}) {
        if (!url.starts_with(host)) continue;
        const std::string_view rest = url.substr(host.size());
        const std::string_view port = rest.substr(0, rest.find('/'));
        return port.empty() ||
               (port.front() == ':' && port.find_first_not_of("0123456789", 1) == port.npos);
    }
    return false;
}

}  // namespace lvt::broker
