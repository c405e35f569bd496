# The login backends other than `internal`.
find_package(CURL REQUIRED)
leveret_library(leveret_logins COLD
    SOURCES
        http_user_service.cc
        login_chain.cc
        record_decider.cc
        reply_cache.cc
        service_backend.cc
        setting_reader.cc
        web_client.cc
        worker_pool.cc
    LIBRARIES leveret_net leveret_core leveret_auth leveret_config leveret_discovery)
target_include_directories(leveret_logins SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
