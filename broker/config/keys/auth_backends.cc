#include "broker/config/keys/auth_backends.h"

#include <utility>

namespace lvt::broker {

std::string_view backend_of_key(std::string_view key) {
    static constexpr std::pair<std::string_view, std::string_view> kPrefixes[] = {
        {"auth_cache.", "cache"},
        {"auth_http.", "http"},
        {"auth_ldap.", "ldap"},
        {"auth_oauth2.", "oauth2"},
        {"management.oauth_", "oauth2"},
        {"management.enable_uaa", "oauth2"},
        {"management.uaa_", "oauth2"},
    };
    for (const auto& [prefix, backend] : kPrefixes)
        if (key.starts_with(prefix)) return backend;
    return {};
}

}  // namespace lvt::broker
