// LoginConfig: the chains of login backends, and the settings of those backends.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

struct CompiledLogins;

struct LoginSetting {
    std::string value;
    /// See Setting::source.
    std::string source;
};

/// Holds the backends' keys as they were given. Each backend parses its own.
using LoginSettings = std::map<std::string, LoginSetting, std::less<>>;

/// One entry of a chain, with short names such as "ldap". The backend `cache` has been resolved.
struct ChainEntry {
    /// These backends check the password and the permissions.
    std::string authn;
    std::string authz;
    bool caches_authn = false;
    bool caches_authz = false;

    bool is_internal() const { return authn == "internal" && authz == "internal"; }
};

struct LoginConfig {
    /// It is empty if there are only internal users.
    std::vector<ChainEntry> chain;
    /// Unless it is empty, it replaces `chain` for the HTTP API and the metrics.
    std::vector<ChainEntry> http_chain;
    LoginSettings settings;
    /// The backends' settings after their checks. It is null unless the loader has compiled them.
    std::shared_ptr<const CompiledLogins> compiled;

    /// Returns true if LDAP decides permissions, and no query says who may use a queue. The query
    /// for topics only narrows what the other two grant.
    [[nodiscard]] bool ldap_grants_everything() const {
        return ldap_authorizes() && !settings.contains("auth_ldap.queries.vhost_access") &&
               !settings.contains("auth_ldap.queries.resource_access");
    }
    [[nodiscard]] bool ldap_authorizes() const {
        const auto decides = [](const ChainEntry& entry) { return entry.authz == "ldap"; };
        return std::ranges::any_of(chain, decides) || std::ranges::any_of(http_chain, decides);
    }
    [[nodiscard]] bool uses(std::string_view backend) const {
        for (const auto* const entries : {&chain, &http_chain}) {
            for (const ChainEntry& entry : *entries)
                if (entry.authn == backend || entry.authz == backend) return true;
        }
        return false;
    }
};

}  // namespace lvt::broker
