# The login backends other than `internal`.
find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(CURL REQUIRED)
leveret_library(leveret_logins COLD
    SOURCES
        http_user_service.cc
        login_chain.cc
        oauth2/jwt.cc
        oauth2/key_store.cc
        oauth2/oauth2_backend.cc
        oauth2/oauth2_settings.cc
        oauth2/scopes.cc
        oauth2/signing_key.cc
        oauth2/token_checks.cc
        record_decider.cc
        reply_cache.cc
        service_backend.cc
        setting_reader.cc
        web_client.cc
        worker_pool.cc
    LIBRARIES leveret_net leveret_core leveret_auth leveret_config leveret_discovery Boost::json
        OpenSSL::Crypto)
target_include_directories(leveret_logins SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
