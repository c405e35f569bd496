#include "broker/config/load/login_chains.h"

#include "broker/config/feature.h"
#include "cluster/outbound/uri_secrets.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace lvt::broker {
namespace {

std::string short_backend_name(std::string_view name) {
    constexpr std::string_view kModulePrefix = "rabbit_auth_backend_";
    if (name.starts_with(kModulePrefix)) name.remove_prefix(kModulePrefix.size());
    if (name == "oauth") return "oauth2";
    return std::string(name);
}

/// If only one of the two backends is given, it does both.
AuthBackend completed_entry(const AuthBackend& given) {
    return {
        short_backend_name(given.authn.empty() ? given.authz : given.authn),
        short_backend_name(given.authz.empty() ? given.authn : given.authz)};
}

ChainEntry resolved_entry(const AuthBackend& given, const AuthChain& cache) {
    const AuthBackend names = completed_entry(given);
    if (names.authn.empty()) return {"internal", "internal"};
    ChainEntry entry{names.authn, names.authz, names.authn == "cache", names.authz == "cache"};
    if (cache.entries().empty()) return entry;
    const AuthBackend cached = completed_entry(cache.entries().begin()->second);
    if (entry.caches_authn) entry.authn = cached.authn.empty() ? "internal" : cached.authn;
    if (entry.caches_authz) entry.authz = cached.authz.empty() ? "internal" : cached.authz;
    return entry;
}

/// Returns an empty string if the backend can be used.
std::string why_unusable(const std::string& backend) {
    if (backend == "internal") return {};
    if (backend == "cache") return "'cache' needs another backend in auth_cache.cached_backend";
    if (backend != "http" && backend != "ldap" && backend != "oauth2")
        return fmt::format("'{}' is none of internal, http, ldap, oauth2 and cache", backend);
    const std::string_view option = backend == "ldap" ? "LEVERET_LDAP" : "LEVERET_LOGINS";
    return is_built(option) ? std::string() : missing_part(option);
}

Result<std::vector<ChainEntry>> resolved_chain(
    const AuthChain& chain, const Draft& draft, const SettingMap& settings) {
    std::vector<ChainEntry> entries;
    for (const auto& [number, given] : chain.entries()) {
        ChainEntry entry = resolved_entry(given, draft.cached_backend);
        const std::string of_authn = why_unusable(entry.authn);
        const std::string why = of_authn.empty() ? why_unusable(entry.authz) : of_authn;
        if (why.empty()) {
            entries.push_back(std::move(entry));
            continue;
        }
        std::string key = chain.key() + '.' + number;
        if (given.authn != given.authz)
            key += of_authn.empty() || given.authn.empty() ? ".authz" : ".authn";
        return Error{
            ErrorKind::invalid, fmt::format("{}: {}: {}", source_of(settings, key), key, why)};
    }
    return entries;
}

void warn_of_unused_backends(Config& config) {
    const LoginConfig& logins = config.logins;
    std::set<std::string_view> named;
    for (const auto& [key, setting] : logins.settings) {
        const std::string_view backend = backend_of_key(key);
        const bool is_used =
            backend == "cache" ? logins.uses("http") || logins.uses("ldap") : logins.uses(backend);
        if (is_used || !named.insert(backend).second) continue;
        config.warnings.push_back(
            fmt::format(
                "{}: {} has no effect: auth_backends does not use {}",
                setting.source,
                key,
                backend == "cache" ? "http or ldap" : backend));
    }
}

}  // namespace

Result<void> resolve_login_chains(Draft& draft, const SettingMap& settings) {
    LVT_TRY_ASSIGN(auto chain, resolved_chain(draft.auth_backends, draft, settings));
    LVT_TRY_ASSIGN(auto http_chain, resolved_chain(draft.http_auth_backends, draft, settings));
    LoginConfig& logins = draft.config.logins;
    if (!std::ranges::all_of(chain, &ChainEntry::is_internal)) logins.chain = std::move(chain);
    if (!logins.chain.empty() || !std::ranges::all_of(http_chain, &ChainEntry::is_internal))
        logins.http_chain = std::move(http_chain);
    warn_of_unused_backends(draft.config);
    return {};
}

std::string shown_login_value(const Assignment& given) {
    const auto is_in_key = [&given](std::string_view word) {
        return given.key.find(word) != std::string::npos;
    };
    static constexpr std::string_view kSecretWords[] = {
        "password", "secret", "signing_keys", "key_config", "ssl_options.key.", "_params."};
    // A value of dn_lookup_bind or other_bind that is no keyword may be a malformed password.
    const bool is_secret =
        given.hidden || std::ranges::any_of(kSecretWords, is_in_key) ||
        given.key.ends_with("ssl_options.key") ||
        (given.key.ends_with("_bind") && given.value != "anon" && given.value != "as_user");
    return is_secret ? "********" : hide_passwords(given.value);
}

}  // namespace lvt::broker
