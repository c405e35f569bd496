#include "broker/logins/ldap/ldap_settings.h"

#include "broker/logins/ldap/ldap_text.h"
#include "broker/logins/setting_reader.h"

namespace lvt::broker {

namespace {

constexpr std::int64_t kLdapConnectionsMax = 1024;

/// RabbitMQ writes `none` for a key that is not set.
Bytes optional_text(SettingReader& reader, const std::string& name) {
    const Bytes text = reader.text(name);
    return text == "none" ? Bytes() : text;
}

std::optional<LdapIdentity> read_identity(SettingReader& reader, const std::string& name) {
    if (reader.find(name)) {
        if (reader.choice(name, {"as_user", "anon"}) == "anon") return LdapIdentity{};
        return std::nullopt;
    }
    LdapIdentity identity{reader.text(name + ".user_dn"), reader.text(name + ".password")};
    if (identity == LdapIdentity{}) return std::nullopt;
    if (identity.dn.empty() || identity.password.empty())
        reader.reject(name, "expected both user_dn and password");
    return identity;
}

void read_ldap_servers(SettingReader& reader, LdapSettings& out) {
    out.servers = reader.list("servers");
    if (out.servers.empty()) reader.reject("servers.1", "expected the name of a server");
    for (const std::string& host : out.servers) {
        if (host.empty() || host.find_first_of("/ []?") != std::string::npos ||
            std::ranges::count(host, ':') == 1)
            reader.reject("servers", "expected host names or addresses, without scheme and port");
    }
    out.port = static_cast<std::uint16_t>(reader.integer("port", 1, UINT16_MAX, out.port));
    out.connections_max = static_cast<std::size_t>(reader.integer(
        "connection_pool_size",
        1,
        kLdapConnectionsMax,
        static_cast<std::int64_t>(out.connections_max)));
    out.timeout = reader.timeout("timeout", out.timeout);
    out.idle_timeout = reader.timeout("idle_timeout", out.idle_timeout);
    const bool uses_tls = reader.flag("use_ssl", false);
    const bool starts_tls = reader.flag("use_starttls", false);
    if (!uses_tls && !starts_tls) return;
    if (uses_tls && starts_tls) reader.reject("use_starttls", "it contradicts use_ssl");
    out.security = uses_tls ? LdapSettings::Security::tls : LdapSettings::Security::start_tls;
    out.tls = reader.tls();
    if (!out.tls.key_password.empty())
        reader.reject("ssl_options.password", "libldap needs a key without a password");
    if (out.tls.verify_peer && !out.tls.verify_host)
        reader.reject("ssl_options.sni", "libldap cannot verify a certificate without its name");
}

template <class Query>
void read_query(
    SettingReader& reader, const std::string& name, Result<Query> (*parse)(ByteView), Query& out) {
    const std::optional<std::string> text = reader.find(name);
    if (!text) return;
    Result<Query> query = parse(*text);
    if (query.has_error()) return reader.reject(name, query.error().message);
    out = std::move(*query);
}

bool uses_nested_groups(const LdapSettings& settings) {
    const auto is_nested = [](const LdapQuery& query) {
        return query.contains(LdapQuery::Kind::in_group_nested);
    };
    return is_nested(settings.vhost_query) || is_nested(settings.resource_query) ||
           is_nested(settings.topic_query) ||
           std::ranges::any_of(settings.tag_queries, is_nested, &TagQueries::value_type::second);
}

}  // namespace

Result<LdapSettings> read_ldap_settings(const BackendContext& context) {
    SettingReader reader(context.settings, "auth_ldap.");
    LdapSettings out;
    read_ldap_servers(reader, out);
    out.user_dn_pattern = reader.text("user_dn_pattern", "${username}");
    out.user_bind_pattern = optional_text(reader, "user_bind_pattern");
    if (out.user_bind_pattern.empty()) out.user_bind_pattern = out.user_dn_pattern;
    out.lookup_attribute = optional_text(reader, "dn_lookup_attribute");
    out.lookup_base = optional_text(reader, "dn_lookup_base");
    out.group_base = optional_text(reader, "group_lookup_base");
    if (out.group_base.empty()) out.group_base = out.lookup_base;
    if (!out.lookup_attribute.empty()) {
        if (!is_attribute_name(out.lookup_attribute))
            reader.reject("dn_lookup_attribute", "expected the name of an attribute");
        if (out.lookup_base.empty())
            reader.reject("dn_lookup_attribute", "it needs dn_lookup_base");
        out.lookup_bind = read_identity(reader, "dn_lookup_bind");
    }
    out.other_bind = read_identity(reader, "other_bind");
    read_query(reader, "queries.vhost_access", parse_ldap_query, out.vhost_query);
    read_query(reader, "queries.resource_access", parse_ldap_query, out.resource_query);
    read_query(reader, "queries.topic_access", parse_ldap_query, out.topic_query);
    read_query(reader, "queries.tags", parse_tag_queries, out.tag_queries);
    if (out.group_base.empty() && uses_nested_groups(out))
        reader.reject("group_lookup_base", "in_group_nested needs it, or dn_lookup_base");
    // An ignored query would grant everything, so a misspelt key is a mistake.
    reader.reject_unread("quer");
    LVT_TRY(reader.finish(context.log));
    return out;
}

}  // namespace lvt::broker
