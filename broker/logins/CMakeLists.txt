# The login backends other than `internal`.
leveret_app_sources(feature.cc)
if(NOT LEVERET_LOGINS)
    return()
endif()
leveret_app_sources(service.cc)
leveret_library(leveret_logins COLD
    SOURCES
        compiled_logins.cc
        http_user_service.cc
        ldap/ldap_connection.cc
        ldap/ldap_library.cc
        ldap/ldap_query.cc
        ldap/ldap_servers.cc
        ldap/ldap_settings.cc
        ldap/ldap_socket.cc
        ldap/ldap_text.cc
        ldap/ldap_user_service.cc
        ldap/query_evaluator.cc
        login_chain.cc
        oauth2/jwt.cc
        oauth2/key_store.cc
        oauth2/oauth2_backend.cc
        oauth2/oauth2_settings.cc
        oauth2/scopes.cc
        oauth2/signing_key.cc
        oauth2/token_checks.cc
        reply_cache.cc
        service_backend.cc
        setting_reader.cc
        web_client.cc
        worker_pool.cc
    LIBRARIES leveret_net leveret_core leveret_auth leveret_config leveret_discovery Boost::json
        OpenSSL::Crypto OpenSSL::SSL)
leveret_optional(leveret_logins LDAP "^ldap/")
if(LEVERET_LDAP)
    target_include_directories(leveret_logins SYSTEM PRIVATE ${LDAP_INCLUDE_DIR})
endif()
