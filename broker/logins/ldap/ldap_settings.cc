#include "broker/logins/ldap/ldap_settings.h"

#include "broker/logins/ldap/ldap_text.h"
#include "broker/net/io/socket_address.h"

#include <fmt/format.h>
#include <openssl/prov_ssl.h>

namespace lvt::broker {

namespace {

constexpr std::int64_t kLdapConnectionsMax = 1024;
constexpr Milliseconds kLdapIdleTimeoutMax{INT32_MAX};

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

void read_tls_versions(SettingReader& reader, ClientTls& out) {
    constexpr std::pair<ByteView, int> kVersions[] = {
        {"tlsv1", TLS1_VERSION},
        {"tlsv1.1", TLS1_1_VERSION},
        {"tlsv1.2", TLS1_2_VERSION},
        {"tlsv1.3", TLS1_3_VERSION}};
    const std::vector<std::string> names = reader.list("ssl_options.versions");
    for (const auto& [name, number] : kVersions) {
        if (std::ranges::count(names, name) == 0) continue;
        if (out.version_min == 0) out.version_min = number;
        out.version_max = number;
    }
    if (!names.empty() && out.version_min == 0)
        reader.reject("ssl_options.versions", "expected tlsv1, tlsv1.1, tlsv1.2 or tlsv1.3");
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
    out.idle_timeout =
        reader.text("idle_timeout") == "infinity"
            ? kLdapIdleTimeoutMax
            : Milliseconds(reader.integer(
                  "idle_timeout", 0, kLdapIdleTimeoutMax.count(), out.idle_timeout.count()));
    const bool uses_tls = reader.flag("use_ssl", false);
    const bool is_unsaid = !reader.find("use_ssl") && !reader.find("use_starttls");
    const bool is_implied = is_unsaid && !std::ranges::all_of(out.servers, is_loopback_host);
    if (is_implied)
        reader.warn(
            "use_starttls",
            "it is not set, so the directory must offer StartTLS. Set it to true, or to false in "
            "order to send passwords unencrypted");
    const bool starts_tls = reader.flag("use_starttls", is_implied);
    if (!uses_tls && !starts_tls) return;
    if (uses_tls && starts_tls) reader.reject("use_starttls", "it contradicts use_ssl");
    out.security = uses_tls ? LdapSettings::Security::tls : LdapSettings::Security::start_tls;
    out.tls = reader.tls();
    read_tls_versions(reader, out.tls);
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

/// Warns of the variables that have no value in this query. `names` are those that have one,
/// besides the user's.
void check_variables(
    SettingReader& reader, const std::string& key, const LdapQuery& query, std::set<ByteView> names,
    LdapSettings& out) {
    names.insert({"username", "user_dn", "ad_domain", "ad_user", "client_id"});
    for (const ByteView name : query.variables()) {
        out.uses_client_id = out.uses_client_id || name.ends_with("client_id");
        if (names.contains(name)) continue;
        reader.warn(key, fmt::format("{} is no variable here, so its rule grants nothing", name));
    }
}

void read_queries(SettingReader& reader, LdapSettings& out) {
    const auto read = [&](const std::string& key, LdapQuery& query, std::set<ByteView> names) {
        read_query(reader, key, parse_ldap_query, query);
        check_variables(reader, key, query, std::move(names), out);
    };
    read("queries.vhost_access", out.vhost_query, {"vhost"});
    read(
        "queries.resource_access", out.resource_query, {"vhost", "resource", "name", "permission"});
    read(
        "queries.topic_access",
        out.topic_query,
        {"vhost",
         "resource",
         "name",
         "permission",
         "routing_key",
         "variable_map.username",
         "variable_map.vhost",
         "variable_map.client_id"});
    read_query(reader, "queries.tags", parse_tag_queries, out.tag_queries);
    for (const auto& [tag, query] : out.tag_queries)
        check_variables(reader, "queries.tags", query, {}, out);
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

Result<LdapSettings> read_ldap_settings(const SettingSource& source) {
    SettingReader reader(source, "auth_ldap.");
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
    read_queries(reader, out);
    if (out.group_base.empty() && uses_nested_groups(out))
        reader.reject("group_lookup_base", "in_group_nested needs it, or dn_lookup_base");
    LVT_TRY(reader.finish());
    return out;
}

}  // namespace lvt::broker
