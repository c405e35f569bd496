# What the broker holds, as JSON: for `leveret ctl`, for definitions, and for the HTTP API.

# Definitions in RabbitMQ's JSON form.
leveret_library(leveret_definitions COLD CORE_HEADERS
    SOURCES json/admin_operations.cc json/definitions.cc json/global_parameters.cc json/json_file.cc json/json_values.cc json/link_parameters.cc json/table_json.cc json/write_definitions.cc
    LIBRARIES leveret_core leveret_auth leveret_config leveret_links leveret_outbound Boost::json)

leveret_library(leveret_management COLD CORE_HEADERS
    SOURCES
        api/access.cc
        views/api_stats.cc
        controllers/binding_controller.cc
        api/call.cc
        api/decided_rights.cc
        api/counted_json.cc
        controllers/definitions_controller.cc
        controllers/deprecated_controller.cc
        controllers/exchange_controller.cc
        controllers/global_parameter_controller.cc
        api/gzip.cc
        controllers/health_controller.cc
        api/http_login.cc
        views/definition_rows.cc
        views/leader_balance.cc
        controllers/link_controller.cc
        views/link_rows.cc
        controllers/log_controller.cc
        api/management_api.cc
        views/members.cc
        views/rights_json.cc
        views/memory_breakdown.cc
        controllers/message_controller.cc
        json/message_json.cc
        controllers/node_controller.cc
        api/node_facts.cc
        json/peeked_message.cc
        controllers/permission_controller.cc
        views/pid_names.cc
        controllers/policy_controller.cc
        api/policy_rights.cc
        views/queue_columns.cc
        controllers/queue_controller.cc
        api/queue_fields.cc
        views/quorum_critical.cc
        views/recent_log.cc
        views/route_preview.cc
        api/row_order.cc
        views/session_columns.cc
        controllers/session_controller.cc
        api/session_fields.cc
        api/shape.cc
        views/totals.cc
        views/unavailable_queues.cc
        controllers/user_controller.cc
        controllers/vhost_controller.cc
        api/oauth_login.cc
        api/web_files.cc
        api/web_page.cc
    LIBRARIES leveret_definitions leveret_config leveret_session leveret_metrics leveret_http)
target_compile_definitions(leveret_management PRIVATE LEVERET_VERSION="${PROJECT_VERSION}")
leveret_optional(leveret_management LINKS "link_controller|link_rows")
leveret_optional(leveret_management HTTP_API "^api/(gzip|web_)")
if(NOT LEVERET_HTTP_API)
    target_sources(leveret_management PRIVATE api/absent_http_api.cc)
    return()
endif()

# The web page becomes part of the binary.
set(web ${CMAKE_CURRENT_SOURCE_DIR}/../web)
file(GLOB web_files CONFIGURE_DEPENDS ${web}/page/*)
add_custom_command(
    OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/web_sources.cc
    COMMAND ${CMAKE_COMMAND} -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/web_sources.cc -P ${web}/embed.cmake
    DEPENDS ${web}/embed.cmake ${web_files}
    COMMENT "Embedding the web page")
# A changed page is compiled by itself.
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/web_sources.cc
    PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON COMPILE_OPTIONS -Wno-overlength-strings)
target_sources(leveret_management PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/web_sources.cc)
target_link_libraries(leveret_management PUBLIC ZLIB::ZLIB)
