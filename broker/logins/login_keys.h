// The keys of the login backends, and the misspellings that must not be ignored.
#pragma once

#include "broker/config/login_config.h"

#include <string>
#include <string_view>

namespace lvt::broker {

/// These keys have an effect. A word `$` stands for any word, and `*` for the keys of the top-level
/// provider, resource server or web page.
inline constexpr std::string_view kLoginKeys[] = {
    "auth_cache.cache_ttl",
    "auth_cache.cache_refusals",
    "auth_cache.outage_grace",
    "auth_http.user_path",
    "auth_http.vhost_path",
    "auth_http.resource_path",
    "auth_http.topic_path",
    "auth_http.http_method",
    "auth_http.request_timeout",
    "auth_http.connection_timeout",
    "auth_http.ssl_options.cacertfile",
    "auth_http.ssl_options.certfile",
    "auth_http.ssl_options.keyfile",
    "auth_http.ssl_options.password",
    "auth_http.ssl_options.verify",
    "auth_http.ssl_options.sni",
    "auth_ldap.servers.$",
    "auth_ldap.port",
    "auth_ldap.use_ssl",
    "auth_ldap.use_starttls",
    "auth_ldap.timeout",
    "auth_ldap.connection_pool_size",
    "auth_ldap.idle_timeout",
    "auth_ldap.user_dn_pattern",
    "auth_ldap.user_bind_pattern",
    "auth_ldap.dn_lookup_attribute",
    "auth_ldap.dn_lookup_base",
    "auth_ldap.dn_lookup_bind",
    "auth_ldap.dn_lookup_bind.user_dn",
    "auth_ldap.dn_lookup_bind.password",
    "auth_ldap.other_bind",
    "auth_ldap.other_bind.user_dn",
    "auth_ldap.other_bind.password",
    "auth_ldap.group_lookup_base",
    "auth_ldap.queries.vhost_access",
    "auth_ldap.queries.resource_access",
    "auth_ldap.queries.topic_access",
    "auth_ldap.queries.tags",
    "auth_ldap.ssl_options.cacertfile",
    "auth_ldap.ssl_options.certfile",
    "auth_ldap.ssl_options.keyfile",
    "auth_ldap.ssl_options.password",
    "auth_ldap.ssl_options.verify",
    "auth_ldap.ssl_options.sni",
    "auth_ldap.ssl_options.versions.$",
    "auth_oauth2.resource_server_id",
    "auth_oauth2.verify_aud",
    "auth_oauth2.scope_prefix",
    "auth_oauth2.additional_scopes_key",
    "auth_oauth2.scope_aliases.$",
    "auth_oauth2.scope_aliases.$.alias",
    "auth_oauth2.scope_aliases.$.scope",
    "auth_oauth2.resource_server_type",
    "auth_oauth2.preferred_username_claims.$",
    "auth_oauth2.issuer",
    "auth_oauth2.additional_issuers.$",
    "auth_oauth2.verify_issuer",
    "auth_oauth2.discovery_endpoint_path",
    "auth_oauth2.discovery_endpoint_params.$",
    "auth_oauth2.jwks_uri",
    "auth_oauth2.jwks_url",
    "auth_oauth2.jwks_max_age",
    "auth_oauth2.jwks_timeout",
    "auth_oauth2.https.cacertfile",
    "auth_oauth2.https.peer_verification",
    "auth_oauth2.https.verify",
    "auth_oauth2.signing_keys.$",
    "auth_oauth2.default_key",
    "auth_oauth2.algorithms.$",
    "auth_oauth2.expiry_grace",
    "auth_oauth2.authorization_endpoint",
    "auth_oauth2.token_endpoint",
    "auth_oauth2.end_session_endpoint",
    "auth_oauth2.default_oauth_provider",
    "auth_oauth2.oauth_providers.$.*",
    "auth_oauth2.resource_servers.$.*",
    "management.oauth_enabled",
    "management.oauth_client_id",
    "management.oauth_client_secret",
    "management.oauth_scopes",
    "management.oauth_provider_url",
    "management.oauth_metadata_url",
    "management.oauth_authorization_endpoint_params.$",
    "management.oauth_token_endpoint_params.$",
    "management.oauth_disable_basic_auth",
    "management.oauth_resource_servers.$.*",
};

/// Returns a sentence about a key of the backend that looks like a misspelt key for TLS or for a
/// query, or else an empty string. If such a key were ignored, passwords might be sent in the
/// clear, or everyone might get every permission.
[[nodiscard]] std::string dangerous_misspelling(
    const LoginSettings& settings, std::string_view backend);

}  // namespace lvt::broker
