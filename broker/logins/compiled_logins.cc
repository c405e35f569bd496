#include "broker/logins/compiled_logins.h"

#include "broker/logins/http_user_service.h"
#include "broker/logins/ldap/ldap_user_service.h"

namespace lvt::broker {

namespace {

/// A timeout of `infinity` is at least this long, and no shorter than the client's handshake.
constexpr Milliseconds kInfinityMin{60'000};

Result<CacheSettings> read_cache_settings(const SettingSource& source) {
    constexpr std::int64_t kMsMax = std::int64_t{365} * 24 * 3600 * 1000;
    SettingReader reader(source, "auth_cache.");
    CacheSettings cache;
    cache.lifetime = Milliseconds(reader.integer("cache_ttl", 0, kMsMax, cache.lifetime.count()));
    cache.keeps_refusals = reader.flag("cache_refusals", false);
    cache.outage_grace =
        Milliseconds(reader.integer("outage_grace", 0, kMsMax, cache.outage_grace.count()));
    LVT_TRY(reader.finish());
    return cache;
}

/// The loader has refused the backends that the build lacks.
Result<UserService> make_user_service([[maybe_unused]] ByteView name, const SettingSource& source) {
#ifndef LEVERET_WITHOUT_LDAP
    if (name == "ldap") return make_ldap_user_service(source);
#endif
    return make_http_user_service(source);
}

Result<void> compile_backend(
    const std::string& name, const SettingSource& source, const Result<CacheSettings>& cache,
    CompiledLogins& out) {
    if (name == "oauth2") {
        LVT_TRY_ASSIGN(OAuthSettings settings, parse_oauth_settings(source.settings));
        std::ranges::copy(settings.warnings, std::back_inserter(source.warnings));
        out.tokens = std::make_shared<const OAuthSettings>(std::move(settings));
        return {};
    }
    LVT_TRY_ASSIGN(UserService service, make_user_service(name, source));
    if (cache.has_error()) return cache.error();
    out.cache = *cache;
    out.services.emplace(name, std::move(service));
    return {};
}

}  // namespace

Result<void> compile_logins(Config& config) {
    const LoginConfig& logins = config.logins;
    const Milliseconds handshake = config.handshake_timeout;
    const SettingSource source{logins.settings, std::max(kInfinityMin, handshake), config.warnings};
    const Result<CacheSettings> cache =
        logins.uses("http") || logins.uses("ldap") ? read_cache_settings(source) : CacheSettings{};
    auto compiled = std::make_shared<CompiledLogins>();
    compiled->login_wait_max = handshake > Milliseconds(0) ? handshake : Milliseconds::max();
    for (const std::string name : {"http", "ldap", "oauth2"})
        if (logins.uses(name)) LVT_TRY(compile_backend(name, source, cache, *compiled));
    if (compiled->services.contains("ldap") && logins.ldap_grants_everything())
        return Error{
            ErrorKind::invalid,
            "auth_backends: LDAP decides permissions, but has no query for them that covers "
            "virtual hosts or queues. Set "
            "auth_ldap.queries.vhost_access, or bring along advanced.config. To give every user of "
            "the directory every permission, set auth_ldap.queries.vhost_access = {constant, "
            "true}"};
    config.logins.compiled = std::move(compiled);
    return {};
}

}  // namespace lvt::broker
