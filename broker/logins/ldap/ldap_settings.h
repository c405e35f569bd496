// LdapSettings holds the keys auth_ldap.*.
#pragma once

#include "broker/logins/ldap/ldap_query.h"
#include "broker/logins/setting_reader.h"

namespace lvt::broker {

/// Both fields are empty for an anonymous bind.
struct LdapIdentity {
    Bytes dn;
    Bytes password;

    bool operator==(const LdapIdentity&) const = default;
};

struct LdapSettings {
    enum class Security : std::uint8_t { none, tls, start_tls };

    std::vector<std::string> servers;
    std::uint16_t port = 389;
    Security security = Security::none;
    ClientTls tls;
    std::size_t connections_max = 64;
    /// This limits a whole login or permission check, on each server.
    Milliseconds timeout{5000};
    /// A connection that was unused for this long is closed.
    Milliseconds idle_timeout{300'000};

    Bytes user_dn_pattern;
    Bytes user_bind_pattern;
    /// If it is empty, the pattern gives the user's DN, and nothing is searched.
    Bytes lookup_attribute;
    Bytes lookup_base;
    Bytes group_base;
    /// Without these identities, the lookup and the queries run as the user.
    std::optional<LdapIdentity> lookup_bind;
    std::optional<LdapIdentity> other_bind;

    LdapQuery vhost_query;
    LdapQuery resource_query;
    LdapQuery topic_query;
    TagQueries tag_queries;
    /// One of the queries has the variable client_id.
    bool uses_client_id = false;
};

/// It fails with `invalid`, and names the key.
[[nodiscard]] Result<LdapSettings> read_ldap_settings(const SettingSource& source);

}  // namespace lvt::broker
