#include "broker/logins/feature.h"

#include "broker/logins/compiled_logins.h"
#include "broker/logins/login_keys.h"

namespace lvt::broker {
namespace {

constexpr BuiltInPlugin kLoginPlugins[] = {
    {"rabbitmq_auth_backend_cache", {}, true},
    {"rabbitmq_auth_backend_http", {}, true},
    {"rabbitmq_auth_backend_oauth2", {}, true}};
constexpr BuiltInPlugin kLdapPlugins[] = {{"rabbitmq_auth_backend_ldap", {}, true}};

}  // namespace

constinit const Feature kLoginsFeature{
    .name = "logins",
    .title = "external login backends",
    .option = "LEVERET_LOGINS",
    .plugins = kLoginPlugins,
    .own_keys = kLoginKeys,
#ifndef LEVERET_WITHOUT_LOGINS
    .compile_config = compile_logins,
    .socket_routes = login_socket_routes,
    .make_service = make_login_service,
#endif
};

constinit const Feature kLdapFeature{"auth_ldap", "LDAP backend", "LEVERET_LDAP", kLdapPlugins};

}  // namespace lvt::broker
